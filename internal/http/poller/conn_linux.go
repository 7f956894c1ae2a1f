//go:build linux && (amd64 || arm64)

package poller

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Conn is a TCP connection. It behaves like net.TCPConn, and is a socket.Socket.
type Conn struct {
	fd            int32
	loop          *loop
	local, remote net.Addr // local is nil if the connection was accepted
	in, out       side

	// hasWritten orders what a goroutine did before a write before what another one does after it has read the response. net/http's client
	// relies on that, and the race detector grants it to package net.
	hasWritten atomic.Bool

	isClosing  atomic.Bool
	descriptor sync.RWMutex // keeps fd open for the calls that hold neither side's lock
	isClosed   bool
	watchesOut bool // epoll reports when there is room to write; guarded by out.mu
}

// Close is that of net.Conn. It waits for the system calls in progress, none of which blocks.
func (c *Conn) Close() error {
	c.in.close()
	c.out.close()
	isFirst := c.isClosing.CompareAndSwap(false, true)
	if !isFirst {
		return c.describe("close", net.ErrClosed)
	}
	c.loop.remove(c)
	c.descriptor.Lock()
	defer c.descriptor.Unlock()
	c.isClosed = true
	_, _, _ = syscall.RawSyscall(unix.SYS_CLOSE, uintptr(c.fd), 0, 0) // it releases the descriptor in any case
	return nil
}

// CloseWrite closes the sending side.
func (c *Conn) CloseWrite() error {
	return c.control("shutdown", func(fd int) error { return unix.Shutdown(fd, unix.SHUT_WR) })
}

// SetLinger with 0 makes Close reset the connection. With any other value, the kernel delivers the rest after Close has returned.
func (c *Conn) SetLinger(seconds int) error {
	var linger unix.Linger
	if seconds == 0 {
		linger.Onoff = 1
	}
	return c.control("setsockopt", func(fd int) error { return unix.SetsockoptLinger(fd, unix.SOL_SOCKET, unix.SO_LINGER, &linger) })
}

// SetKeepAliveConfig turns keepalive probes on. All fields must be set, and the times must be whole seconds.
func (c *Conn) SetKeepAliveConfig(config net.KeepAliveConfig) error {
	return c.control("setsockopt", func(fd int) error { return setKeepAlive(fd, config) })
}

// setDefaults sets the options that package net sets for each connection.
func setDefaults(fd int) error {
	keepAlive := net.KeepAliveConfig{Enable: true, Idle: 15 * time.Second, Interval: 15 * time.Second, Count: 9}
	return errors.Join(unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1), setKeepAlive(fd, keepAlive))
}

func setKeepAlive(fd int, config net.KeepAliveConfig) error {
	return errors.Join(
		unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1),
		unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, int(config.Idle/time.Second)),
		unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, int(config.Interval/time.Second)),
		unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPCNT, config.Count),
	)
}

// SetDeadline is that of net.Conn.
func (c *Conn) SetDeadline(at time.Time) error {
	_ = c.SetReadDeadline(at) // both fail only if the connection is closed
	return c.SetWriteDeadline(at)
}

// SetReadDeadline is that of net.Conn.
func (c *Conn) SetReadDeadline(at time.Time) error { return c.describe("set", c.in.setDeadline(at)) }

// SetWriteDeadline is that of net.Conn.
func (c *Conn) SetWriteDeadline(at time.Time) error { return c.describe("set", c.out.setDeadline(at)) }

// RemoteAddr is that of net.Conn.
func (c *Conn) RemoteAddr() net.Addr { return c.remote }

// LocalAddr is that of net.Conn. For an accepted connection it asks the kernel, so the address is empty after Close.
func (c *Conn) LocalAddr() net.Addr {
	if c.local != nil {
		return c.local
	}
	var local rawAddress
	_ = c.withDescriptor(func(fd uintptr) { local.fill(unix.SYS_GETSOCKNAME, fd, 0) })
	return local.tcpAddr()
}

// control makes a system call that does not block.
func (c *Conn) control(name string, do func(fd int) error) error {
	var failure error
	if err := c.withDescriptor(func(fd uintptr) { failure = do(int(fd)) }); err != nil {
		return c.describe("set", err)
	}
	return c.describe("set", os.NewSyscallError(name, failure))
}

// withDescriptor calls a function unless the connection is closed, and keeps it open meanwhile.
func (c *Conn) withDescriptor(do func(fd uintptr)) error {
	if !c.descriptor.TryRLock() { // only Close locks it otherwise
		return net.ErrClosed
	}
	defer c.descriptor.RUnlock()
	if c.isClosed {
		return net.ErrClosed
	}
	do(uintptr(c.fd))
	return nil
}

// describe gives an error the form that package net uses.
func (c *Conn) describe(op string, err error) error {
	if err == nil || err == io.EOF {
		return err
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.local, Addr: c.remote, Err: err}
}
