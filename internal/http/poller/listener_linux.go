//go:build linux && (amd64 || arm64)

package poller

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// keepAlive is what package net sets for each connection that it accepts.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 15 * time.Second, Interval: 15 * time.Second, Count: 9}

// listener accepts from a second descriptor of a TCP listener's socket.
type listener struct {
	poller *Poller
	tcp    *net.TCPListener
	socket *Conn
}

// Listen returns a listener that accepts the connections of tcp, and closes tcp when it is closed. Others may still set options of tcp and
// pass its socket to another process.
func (p *Poller) Listen(tcp *net.TCPListener) (net.Listener, error) {
	socket, err := p.addDuplicate(tcp, tcp.Addr(), nil)
	if err != nil {
		return nil, fmt.Errorf("cannot poll %s: %w", tcp.Addr(), err)
	}
	l := &listener{poller: p, tcp: tcp, socket: socket}
	err = socket.control("setsockopt", func(fd int) error { // connections inherit these, which saves five calls for each
		return errors.Join(unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1), setKeepAlive(fd, keepAlive))
	})
	if err != nil {
		l.stopAccepting()
		return nil, fmt.Errorf("cannot poll %s: %w", tcp.Addr(), err)
	}
	return l, nil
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

// rawAddress is struct sockaddr_in or sockaddr_in6.
type rawAddress struct {
	family uint16
	port   [2]byte
	ipv4   [4]byte
	ipv6   [16]byte
	zone   uint32
}

// fill calls accept4 or getsockname, neither of which blocks.
func (a *rawAddress) fill(call, fd, flags uintptr) result {
	size := uint32(unsafe.Sizeof(*a))
	n, _, errno := syscall.RawSyscall6(call, fd, uintptr(unsafe.Pointer(a)), uintptr(unsafe.Pointer(&size)), flags, 0, 0)
	if errno != 0 {
		return -result(errno)
	}
	return result(n)
}

func (a rawAddress) tcpAddr() *net.TCPAddr {
	address := &net.TCPAddr{Port: int(binary.BigEndian.Uint16(a.port[:]))}
	switch a.family {
	case unix.AF_INET:
		address.IP = a.ipv4[:]
	case unix.AF_INET6:
		address.IP = a.ipv6[:]
	}
	if a.zone != 0 {
		address.Zone = strconv.Itoa(int(a.zone))
	}
	return address
}
