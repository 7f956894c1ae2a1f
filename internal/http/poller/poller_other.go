//go:build !linux || !(amd64 || arm64)

package poller

import "net"

// Poller leaves connections with Go's poller on this system.
type Poller struct{}

// New returns a Poller that does nothing.
func New(useIOUring bool) (*Poller, error) { return new(Poller), nil }

// Way says how connections are read and written.
func (*Poller) Way() string { return "Go's poller" }

// Adopt returns conn.
func (*Poller) Adopt(conn net.Conn) net.Conn { return conn }

// Listen returns tcp.
func (*Poller) Listen(tcp *net.TCPListener) (net.Listener, error) { return tcp, nil }

// Close does nothing.
func (*Poller) Close() {}
