//go:build linux && (amd64 || arm64)

package poller

import (
	"errors"
	"fmt"
	"net"
	"os"

	"golang.org/x/sys/unix"
)

// listener accepts from a second descriptor of a TCP listener's socket.
type listener struct {
	poller *Poller
	tcp    *net.TCPListener
	socket *Conn
}

// Listen returns a listener that accepts the connections of tcp, and closes tcp when it is closed. Others may still set options of tcp and
// pass its socket to another process.
func (p *Poller) Listen(tcp *net.TCPListener) (net.Listener, error) {
	socket, err := p.addDuplicate(tcp)
	if err != nil {
		return nil, fmt.Errorf("cannot poll %s: %w", tcp.Addr(), err)
	}
	l := &listener{poller: p, tcp: tcp, socket: socket}
	err = socket.control("setsockopt", setDefaults) // connections inherit them, which saves five calls for each
	if err != nil {
		l.stopAccepting()
		return nil, fmt.Errorf("cannot poll %s: %w", tcp.Addr(), err)
	}
	return l, nil
}

// addDuplicate serves a second descriptor of a listener's socket.
func (p *Poller) addDuplicate(tcp *net.TCPListener) (*Conn, error) {
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nil, err
	}
	var fd int
	var dupErr error
	err = raw.Control(func(original uintptr) { fd, dupErr = unix.FcntlInt(original, unix.F_DUPFD_CLOEXEC, 0) })
	if err != nil || dupErr != nil {
		return nil, errors.Join(err, os.NewSyscallError("fcntl", dupErr))
	}
	return p.add(fd, tcp.Addr(), nil)
}

func (l *listener) Accept() (net.Conn, error) {
	var peer rawAddress
	var accepted result
	err := l.socket.retry(&l.socket.in, func(fd uintptr) bool {
		for {
			accepted = peer.fill(unix.SYS_ACCEPT4, fd, unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC)
			if accepted.errno() != unix.ECONNABORTED { // that client has gone
				return accepted.errno() != unix.EAGAIN
			}
		}
	})
	if err == nil && accepted < 0 {
		err = os.NewSyscallError("accept4", accepted.errno())
	}
	var c *Conn
	if err == nil {
		c, err = l.poller.add(int(accepted), nil, peer.tcpAddr())
	}
	if err != nil {
		return nil, &net.OpError{Op: "accept", Net: "tcp", Addr: l.Addr(), Err: err}
	}
	return c, nil
}

func (l *listener) Addr() net.Addr { return l.tcp.Addr() }

func (l *listener) Close() error {
	l.stopAccepting()
	return l.tcp.Close()
}

// stopAccepting closes the second descriptor. That alone would leave the socket in epoll for as long as another process has it.
func (l *listener) stopAccepting() {
	_ = l.socket.withDescriptor(func(uintptr) { _ = l.socket.loop.watch(l.socket, unix.EPOLL_CTL_DEL, 0) })
	_ = l.socket.Close()
}
