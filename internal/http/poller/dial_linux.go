//go:build linux && (amd64 || arm64)

package poller

import (
	"cmp"
	"context"
	"net"
	"net/http/httptrace"
	"net/netip"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Dial connects to host:port as net.Dialer does, and like that calls ConnectDone of the context's trace. A name or an address with a zone is
// left to net.Dialer, and so to Go's poller.
func (p *Poller) Dial(ctx context.Context, address string, timeout time.Duration) (net.Conn, error) {
	to, err := netip.ParseAddrPort(address)
	if err != nil || to.Addr().Zone() != "" {
		return (&net.Dialer{Timeout: timeout}).DialContext(ctx, "tcp", address)
	}
	c, err := p.dial(ctx, newRawAddress(to), timeout)
	if trace := httptrace.ContextClientTrace(ctx); trace != nil && trace.ConnectDone != nil {
		trace.ConnectDone("tcp", address, err)
	}
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: net.TCPAddrFromAddrPort(to), Err: cmp.Or(ctx.Err(), err)}
	}
	return c, nil
}

func (p *Poller) dial(ctx context.Context, to rawAddress, timeout time.Duration) (*Conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	fd, err := unix.Socket(int(to.family), unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, os.NewSyscallError("socket", err)
	}
	_ = setDefaults(fd) // as in package net, a connection works without them
	if errno := to.connect(uintptr(fd)); errno != 0 && errno != unix.EINPROGRESS {
		_ = unix.Close(fd)
		return nil, os.NewSyscallError("connect", errno)
	}
	var from rawAddress
	from.fill(unix.SYS_GETSOCKNAME, uintptr(fd), 0)
	c, err := p.add(fd, from.tcpAddr(), to.tcpAddr())
	if err != nil {
		return nil, err
	}
	err = c.awaitConnected(ctx, to, timeout)
	if err == nil && from == to { // no server listens, and the kernel has chosen that very port for this end
		err = os.NewSyscallError("connect", unix.ECONNREFUSED)
	}
	if err != nil {
		_ = c.Close()
		return nil, err
	}
	return c, nil
}

// awaitConnected waits for the end of the handshake. A further call of connect says how that stands.
func (c *Conn) awaitConnected(ctx context.Context, to rawAddress, timeout time.Duration) error {
	var errno syscall.Errno
	hasEnded := func(fd uintptr) bool {
		errno = to.connect(fd)
		return errno != unix.EALREADY
	}
	var isDone bool
	err := c.withDescriptor(func(fd uintptr) { isDone = hasEnded(fd) })
	if err == nil && !isDone {
		stop := context.AfterFunc(ctx, func() { _ = c.Close() })
		_ = c.SetWriteDeadline(time.Now().Add(timeout))
		err = c.retry(&c.out, hasEnded)
		_ = c.SetWriteDeadline(time.Time{})
		if !stop() {
			return ctx.Err()
		}
	}
	if err == nil && errno != 0 && errno != unix.EISCONN {
		return os.NewSyscallError("connect", errno)
	}
	return err
}
