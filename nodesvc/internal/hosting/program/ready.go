package program

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/internal/supervision/process"
)

const (
	// The sidecar connects to a program that starts every probeFirst, and after probeFirstFor every probeLater.
	probeFirst    = time.Millisecond
	probeFirstFor = 100 * time.Millisecond
	probeLater    = 5 * time.Millisecond
	// A long start is probed after each probeShare-th part of its time so far, because hundreds of programs may be waiting.
	probeShare = 100
	// A front server is asked again after a frontShare-th part of the start's time so far. It logs each request that fails.
	frontShare = 10
	// bodyWait is how long a check reads the body of a response. Some programs log an error if the client leaves before its end.
	bodyWait = 250 * time.Millisecond
)

var (
	errStranger = errors.New("another process listens on its port")
	errDaemon   = errors.New("it has ended with status 0 before it was ready; it must stay in the foreground, and listen at {port} or {socket}")
)

// frontErrors are the statuses of a web server whose program does not respond yet.
var frontErrors = []int{http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout}

// badStatus is the error of a health check that has got a response, or of an image's check that has run.
type badStatus struct{ error }

func (p *Program) awaitReady(running context.Context) error {
	began := time.Now()
	ctx, cancel := context.WithTimeout(running, p.launcher.host.config.StartTimeout)
	defer cancel()
	var last error
	for {
		err := p.probe(ctx)
		if errors.As(err, new(badStatus)) || !errors.As(last, new(badStatus)) {
			last = err // a status says more than that the last check has run out of time
		}
		switch {
		case err == nil || errors.Is(err, errStranger):
			return err
		case p.HasEnded() && p.sharesPorts() && !isFree(p.port) && !errors.Is(p.Exit(), process.ErrEndedWell):
			return errStranger
		case p.HasEnded() && errors.Is(p.Exit(), process.ErrEndedWell):
			return errDaemon
		case p.HasEnded():
			return p.Exit()
		case running.Err() != nil:
			return context.Canceled
		case ctx.Err() != nil:
			return fmt.Errorf("it was not ready at %s within --start-timeout (%v): %v", p.Target.Address, p.launcher.host.config.StartTimeout, last)
		case time.Since(began) < probeFirstFor:
			time.Sleep(probeFirst)
		default:
			_ = pace.Sleep(ctx, max(probeLater, time.Since(began)/probeShare))
		}
	}
}

// probe returns nil if the program is ready.
func (p *Program) probe(ctx context.Context) error {
	conn, err := p.dial(ctx, "", "")
	if err != nil {
		return err
	}
	_ = conn.Close()
	isStranger := func() bool { return p.sharesPorts() && !p.Listens(p.port) }
	if p.HasEnded() || isStranger() {
		p.AwaitEnd(EndDelay)
		if p.HasEnded() && errors.Is(p.Exit(), process.ErrEndedWell) {
			return errDaemon
		}
		return errStranger
	}
	switch {
	case p.launcher.Recipe.HealthPath != "":
		return p.checkHealth(ctx)
	case p.image != nil && p.image.healthCheck != nil:
		return p.checkImage(ctx)
	case p.image != nil:
		return p.checkFront(ctx)
	default:
		return nil
	}
}

func (p *Program) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	if socket, isSocket := strings.CutPrefix(p.Target.Address, "unix:"); isSocket {
		return process.DialSocket(ctx, socket)
	}
	if p.hasOwnPort() {
		return p.network.Dial(ctx, p.Target.Address)
	}
	return new(net.Dialer).DialContext(ctx, "tcp", p.Target.Address)
}

// checkHealth returns nil if the program responds to its health check with 2xx.
func (p *Program) checkHealth(ctx context.Context) error {
	status, host, err := p.get(ctx, p.launcher.Recipe.HealthPath)
	if err == nil && status/100 != 2 {
		return badStatus{fmt.Errorf("GET %s for the host %s returned %d %s", p.launcher.Recipe.HealthPath, host, status, http.StatusText(status))}
	}
	return err
}

// Responds reports whether the health check gets any response.
func (p *Program) Responds(ctx context.Context) bool {
	err := p.checkHealth(ctx)
	return err == nil || errors.As(err, new(badStatus))
}

// CheckRoot returns nil if the program responds to GET /, with any status.
func (p *Program) CheckRoot(ctx context.Context) error {
	_, _, err := p.get(ctx, "/")
	return err
}

// checkFront returns nil if an image's program responds. Many images have a web server that listens before their program does.
func (p *Program) checkFront(ctx context.Context) error {
	status, _, err := p.get(ctx, "/")
	if err == nil && slices.Contains(frontErrors, status) {
		err = badStatus{fmt.Errorf("GET / returned %d %s; if that is as it should be, deploy with --health PATH", status, http.StatusText(status))}
	}
	if err != nil {
		p.restAfterCheck(ctx)
	}
	return err
}

// get sends the program a request that looks like a proxy's.
func (p *Program) get(ctx context.Context, path string) (status int, host string, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://localhost"+path, nil)
	if err != nil {
		return 0, "", err
	}
	request.Host, request.Header = "", http.Header{api.HeaderKey: {api.EncodeKey(p.launcher.Key)}}
	p.launcher.host.config.CompleteRequest(request, p.launcher.Key)
	response, err := (&http.Transport{DialContext: p.dial, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	if p.image != nil { // its path need not be meant for checks, and may be a stream
		defer time.AfterFunc(bodyWait, cancel).Stop()
	}
	_, _ = io.CopyN(io.Discard, response.Body, 64<<10)
	return response.StatusCode, request.Host, nil
}
