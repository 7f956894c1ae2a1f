package transport

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
)

// ListenerFile returns a duplicate of a listener's socket, for ListenFile in another process. Each connection is then accepted by
// one of the two processes. If one of them closes its listener, no connection is lost.
func ListenerFile(of net.Listener) (*os.File, error) {
	l, ok := of.(*listener)
	if !ok {
		return nil, fmt.Errorf("cannot duplicate the socket of %s: it is not a listener of this package", of.Addr())
	}
	raw, err := l.tcp.SyscallConn()
	if err != nil {
		return nil, fmt.Errorf("cannot duplicate the socket of %s: %w", of.Addr(), err)
	}
	// net.TCPListener.File sets the socket to blocking mode, and then accept would block a thread in both processes.
	duplicate, failed := -1, error(nil)
	err = raw.Control(func(fd uintptr) { duplicate, failed = dupFile(int(fd)) })
	if err == nil {
		err = failed
	}
	if err != nil {
		return nil, fmt.Errorf("cannot duplicate the socket of %s: %w", of.Addr(), err)
	}
	return os.NewFile(uintptr(duplicate), of.Addr().String()), nil
}

// dupFile duplicates a file descriptor. The lock prevents a process that starts at the same time from inheriting it.
func dupFile(fd int) (int, error) {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	duplicate, err := syscall.Dup(fd)
	if err == nil {
		syscall.CloseOnExec(duplicate)
	}
	return duplicate, err
}

// ListenFile is like ListenFor, but uses a socket that another process has opened. It closes the file.
func (s Security) ListenFile(socket *os.File, clients ClientPolicy, wrappers ...ConnWrapper) (net.Listener, error) {
	defer func() { _ = socket.Close() }()
	adopted, err := net.FileListener(socket)
	if err != nil {
		return nil, fmt.Errorf("cannot use the socket %s: %w", socket.Name(), err)
	}
	tcp, ok := adopted.(*net.TCPListener)
	if ok {
		err = s.Check(tcp.Addr().String())
	} else {
		err = fmt.Errorf("it is for %s, not for TCP", adopted.Addr().Network())
	}
	if err != nil {
		_ = adopted.Close()
		return nil, fmt.Errorf("cannot use the socket %s: %w", socket.Name(), err)
	}
	return s.wrapListener(tcp, clients, wrappers)
}

// wrapListener adds the wrappers and TLS to a TCP listener. If that fails, it closes the listener.
func (s Security) wrapListener(socket *net.TCPListener, clients ClientPolicy, wrappers []ConnWrapper) (_ net.Listener, err error) {
	l := &listener{Listener: socket, tcp: socket}
	if s.Poller != nil {
		if l.Listener, err = s.Poller.Listen(socket); err != nil {
			return nil, errors.Join(err, socket.Close())
		}
	}
	for _, wrap := range wrappers {
		l.Listener = wrapped{l.Listener, wrap}
	}
	switch {
	case s.TLS != nil:
		l.Listener = tls.NewListener(l.Listener, s.TLS.serverConfig(clients))
	case s.Certificate != nil:
		l.Listener = s.Certificate.listen(l.Listener)
	}
	return l, nil
}
