package forward

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/resolver"
	"github.com/stead-io/stead/nodesvc/internal/supervision/process"
)

// Limits of connections to the service. Responses have no deadline of the sidecar, only that of their request.
const (
	dialTimeout       = 3 * time.Second
	backlogPause      = 5 * time.Millisecond
	idleUpstreamMax   = 256       // connections
	upstreamHeaderMax = 256 << 10 // bytes
	// idleTimeout is less than that of common servers (Node.js and uvicorn 5 s, gunicorn 2 s). Otherwise the service could close a
	// connection at the moment when a request is sent on it.
	idleTimeout = time.Second
)

// unixPrefix precedes the path of a Unix socket in the address of a service.
const unixPrefix = "unix:"

// ValidateAddress returns an error unless address is host:port, or unix: with the absolute path of a socket.
func ValidateAddress(address string) error {
	path, isUnix := strings.CutPrefix(address, unixPrefix)
	switch {
	case !isUnix:
		return api.ValidateAddress(address)
	case !filepath.IsAbs(path):
		return fmt.Errorf("address %q is not unix: with the absolute path of a socket", address)
	}
	return nil
}

// hostFor returns the host for requests that the sidecar itself sends to the service.
func hostFor(address string) string {
	if strings.HasPrefix(address, unixPrefix) {
		return "localhost"
	}
	return address
}

// dialService connects to the service.
func dialService(ctx context.Context, names *resolver.Resolver, address string) (net.Conn, error) {
	dialer := net.Dialer{Timeout: dialTimeout}
	if path, isUnix := strings.CutPrefix(address, unixPrefix); isUnix {
		return awaitBacklog(ctx, func() (net.Conn, error) { return dialer.DialContext(ctx, "unix", path) })
	}
	return names.Dial(ctx, address, func(ctx context.Context, address string) (net.Conn, error) {
		return dialer.DialContext(ctx, "tcp", address)
	})
}

// dialProgram connects to the program of a key.
func dialProgram(ctx context.Context, names *resolver.Resolver, address string) (net.Conn, error) {
	if path, isUnix := strings.CutPrefix(address, unixPrefix); isUnix {
		return awaitBacklog(ctx, func() (net.Conn, error) { return process.DialSocket(ctx, path) })
	}
	return dialService(ctx, names, address)
}

// awaitBacklog dials a Unix socket, which returns EAGAIN where TCP waits for room in the backlog.
func awaitBacklog(ctx context.Context, dial func() (net.Conn, error)) (net.Conn, error) {
	for {
		conn, err := dial()
		if !errors.Is(err, syscall.EAGAIN) {
			return conn, err
		}
		select {
		case <-time.After(backlogPause):
		case <-ctx.Done():
			return conn, err
		}
	}
}
