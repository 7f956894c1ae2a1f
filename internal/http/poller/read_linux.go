//go:build linux && (amd64 || arm64)

package poller

import (
	"io"
	"os"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/internal/http/socket"
)

// Read is that of net.Conn.
func (c *Conn) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	_, n, err := c.read(p, nil)
	return n, err
}

// Receive is that of socket.Socket.
func (c *Conn) Receive(buffers *socket.BufferPool) (buffer *[]byte, n int, err error) {
	return c.read(nil, buffers)
}

// WhenReadable is that of Notifier.
func (c *Conn) WhenReadable(resume func()) {
	in := &c.in
	in.mu.Lock()
	defer in.mu.Unlock()
	in.resume = resume
	if in.isReady {
		in.notify()
		return
	}
	in.review()
}

// read reads into p, or into a buffer of the pool.
func (c *Conn) read(p []byte, pool *socket.BufferPool) (*[]byte, int, error) {
	in := &c.in
	in.turn.Lock()
	in.mu.Lock()
	in.data, in.pool = p, pool
	for !in.isDone {
		in.err = in.check()
		switch {
		case in.err != nil:
			in.isDone = true
		case in.isReady:
			in.finishRead(call(opReceive, c.fd, in.readTarget(), 0))
		default:
			in.isOffered = true
			in.wait()
		}
	}
	buffer, n, err := in.buffer, in.count, in.err
	in.operation = operation{}
	in.mu.Unlock()
	in.turn.Unlock()
	_ = c.hasWritten.Load()
	return buffer, n, c.describe("read", err)
}

// readTarget returns where the read in progress puts its data.
func (s *side) readTarget() []byte {
	if s.pool != nil {
		s.buffer = s.pool.Get()
		s.data = *s.buffer
	}
	return s.data
}

// finishRead takes the result of a system call. A read that does not fill its buffer has emptied the socket (epoll(7)).
func (s *side) finishRead(r result) {
	if r <= 0 && s.buffer != nil {
		s.pool.Put(s.buffer)
		s.buffer = nil
	}
	switch {
	case r > 0:
		s.count, s.isReady = int(r), s.isFinal || int(r) == len(s.data)
	case r == 0:
		s.err = io.EOF
	case r.errno() == unix.EAGAIN:
		s.isReady = false
		return
	default:
		s.err = os.NewSyscallError("read", r.errno())
	}
	s.isDone = true
}
