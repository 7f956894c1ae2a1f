//go:build !linux || !(amd64 || arm64)

package poller

import (
	"context"
	"net"
	"time"
)

// Poller leaves connections with Go's poller on this system.
type Poller struct{}

// New returns a Poller that does nothing.
func New(useIOUring bool) (*Poller, error) { return new(Poller), nil }

// Way says how connections are read and written.
func (*Poller) Way() string { return "Go's poller" }

// Dial is that of package net.
func (*Poller) Dial(ctx context.Context, address string, timeout time.Duration) (net.Conn, error) {
	return (&net.Dialer{Timeout: timeout}).DialContext(ctx, "tcp", address)
}

// Listen returns tcp.
func (*Poller) Listen(tcp *net.TCPListener) (net.Listener, error) { return tcp, nil }

// Close does nothing.
func (*Poller) Close() {}
