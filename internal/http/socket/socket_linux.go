//go:build linux && (amd64 || arm64)

package socket

import (
	"cmp"
	"io"
	"net"
	"syscall"
	"unsafe"
)

// goSocket is a Socket for which Go's poller waits.
type goSocket struct {
	raw syscall.RawConn

	// Arguments and results of Receive and RoundTrip.
	buffers *BufferPool
	result  RoundTripResult
	err     error
	request []byte
	checked bool // the connection needs no check before the request, or no further one
	isNew   bool // it was not used before
	probe   [1]byte

	// Arguments and results of Read, besides err.
	into   []byte
	filled int

	// Arguments and results of Send and Write.
	call    uintptr
	data    []byte
	written int
	sendErr error

	receive, fill, roundTrip, send func(fd uintptr) bool // created once, because method values allocate
}

// newGoSocket returns the Socket of a TCP or Unix connection of package net, and nil for other connections.
func newGoSocket(conn net.Conn) Socket {
	var raw syscall.RawConn
	var err error
	switch conn := conn.(type) {
	case *net.TCPConn:
		raw, err = conn.SyscallConn()
	case *net.UnixConn:
		raw, err = conn.SyscallConn()
	}
	if raw == nil || err != nil {
		return nil
	}
	s := &goSocket{raw: raw}
	s.receive, s.fill, s.roundTrip, s.send = s.tryReceive, s.tryRead, s.tryRoundTrip, s.trySend
	return s
}

func (s *goSocket) SyscallConn() (syscall.RawConn, error) { return s.raw, nil }

func (s *goSocket) Receive(buffers *BufferPool) (buffer *[]byte, n int, err error) {
	s.buffers, s.result, s.err = buffers, RoundTripResult{}, nil
	if err = s.raw.Read(s.receive); err == nil {
		err = s.err
	}
	return s.result.Buffer, s.result.Read, err
}

// tryReceive reads into a buffer. It returns false if there is no data yet.
func (s *goSocket) tryReceive(fd uintptr) bool {
	buffer := s.buffers.Get()
	n, done := s.read(fd, *buffer)
	if n == 0 {
		s.buffers.Put(buffer)
		return done
	}
	s.result.Buffer, s.result.Read = buffer, n
	return true
}

func (s *goSocket) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	s.into, s.filled, s.err = p, 0, nil
	err := s.raw.Read(s.fill)
	s.into = nil
	return s.filled, cmp.Or(err, s.err)
}

func (s *goSocket) tryRead(fd uintptr) (done bool) {
	s.filled, done = s.read(fd, s.into)
	return done
}

// Write, like that of net.Conn and unlike Send, is counted in /proc/PID/io.
func (s *goSocket) Write(p []byte) (int, error) {
	err := s.sendBy(syscall.SYS_WRITE, p)
	return s.written, err
}

// RoundTrip needs no read between the request and the wait, because the poller has begun to watch the connection before the check.
func (s *goSocket) RoundTrip(request []byte, responses *BufferPool, used bool) (RoundTripResult, error) {
	s.request, s.buffers, s.checked, s.isNew, s.result, s.err = request, responses, !used, !used, RoundTripResult{}, nil
	err := s.raw.Read(s.roundTrip)
	s.request = nil
	if err == nil {
		err = s.err
	}
	return s.result, err
}

func (s *goSocket) tryRoundTrip(fd uintptr) bool {
	if !s.checked {
		s.checked = true
		if _, done := s.read(fd, s.probe[:]); done {
			s.result, s.err = RoundTripResult{Stale: true}, nil
			return true
		}
	}
	if s.result.Written == 0 {
		n, errno := rawIO(syscall.SYS_SENDTO, fd, s.request, syscall.MSG_NOSIGNAL)
		switch {
		case errno == syscall.EAGAIN || errno == syscall.EINTR:
			return true
		case errno != 0:
			s.err = &net.OpError{Op: "write", Net: "tcp", Err: errno}
			return true
		}
		s.result.Written = n
		if n < len(s.request) || !s.isNew {
			return n < len(s.request)
		}
	}
	return s.tryReceive(fd)
}

// read reads what is there. done is false if the caller must wait for data; otherwise there was data or an error.
func (s *goSocket) read(fd uintptr, p []byte) (n int, done bool) {
	n, errno := rawIO(syscall.SYS_RECVFROM, fd, p, 0)
	for errno == syscall.EINTR {
		n, errno = rawIO(syscall.SYS_RECVFROM, fd, p, 0)
	}
	switch {
	case errno == syscall.EAGAIN:
		return 0, false
	case errno != 0:
		s.err = &net.OpError{Op: "read", Net: "tcp", Err: errno}
	case n == 0:
		s.err = io.EOF
	}
	return n, true
}

func (s *goSocket) Send(p []byte) error { return s.sendBy(syscall.SYS_SENDTO, p) }

func (s *goSocket) sendBy(call uintptr, p []byte) error {
	s.call, s.data, s.written, s.sendErr = call, p, 0, nil
	err := s.raw.Write(s.send)
	s.data = nil
	if err == nil {
		err = s.sendErr
	}
	return err
}

func (s *goSocket) trySend(fd uintptr) bool {
	for s.written < len(s.data) {
		n, errno := rawIO(s.call, fd, s.data[s.written:], syscall.MSG_NOSIGNAL)
		switch {
		case errno == syscall.EAGAIN:
			return false
		case errno == syscall.EINTR:
		case errno != 0:
			s.sendErr = &net.OpError{Op: "write", Net: "tcp", Err: errno}
			return true
		}
		s.written += n
	}
	return true
}

// rawIO calls recvfrom, sendto or write on a non-blocking socket. Because the call never blocks, it need not be announced to
// Go's scheduler.
func rawIO(call, fd uintptr, p []byte, flags uintptr) (int, syscall.Errno) {
	if len(p) == 0 {
		return 0, 0
	}
	n, _, errno := syscall.RawSyscall6(call, fd, uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)), flags, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), 0
}
