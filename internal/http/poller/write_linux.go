//go:build linux && (amd64 || arm64)

package poller

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/internal/http/socket"
)

var errStale = errors.New("the connection is not idle")

// writeKind says what must hold for a write to be made.
type writeKind uint8

const (
	plainWrite   writeKind = iota // the write deadline has not passed
	firstRequest                  // the read deadline has not passed
	laterRequest                  // the same, and nothing has arrived since the last response
)

// Write is that of net.Conn.
func (c *Conn) Write(p []byte) (int, error) {
	out := &c.out
	out.turn.Lock()
	defer out.turn.Unlock()
	written, err := c.tryWrite(p, plainWrite)
	if written < len(p) && err == nil {
		written, err = c.writeRest(p, written)
	}
	return written, c.describe("write", err)
}

// Send is that of socket.Socket.
func (c *Conn) Send(p []byte) error {
	_, err := c.Write(p)
	return err
}

// RoundTrip is that of socket.Socket.
func (c *Conn) RoundTrip(request []byte, responses *socket.BufferPool, used bool) (r socket.RoundTripResult, err error) {
	kind := firstRequest
	if used {
		kind = laterRequest
	}
	c.out.turn.Lock()
	r.Written, err = c.tryWrite(request, kind)
	c.out.turn.Unlock()
	if err == errStale {
		return socket.RoundTripResult{Stale: true}, nil
	}
	if r.Written < len(request) {
		return r, c.describe("write", err)
	}
	r.Buffer, r.Read, err = c.Receive(responses)
	return r, err
}

// tryWrite writes as much of p as the socket takes without a wait, in a batch if that pays.
func (c *Conn) tryWrite(p []byte, kind writeKind) (int, error) {
	out, queue := &c.out, &c.loop.writes
	out.data, out.kind = p, kind
	c.hasWritten.Store(true)
	if queue.wants(p) {
		queue.write(c)
		out.mu.Lock()
		for !out.isDone {
			out.changed.Wait() // a batch waits for nothing, so this needs no timer
		}
	} else {
		c.checkRequest(false)
		out.mu.Lock()
		if out.mayWrite() {
			out.finishWrite(call(opSend, c.fd, p, 0))
		}
	}
	n, err := out.count, out.err
	out.operation = operation{}
	out.mu.Unlock()
	return n, err
}

// checkRequest sets the error of the write in progress if that is a request and must not be sent. If the loop has just polled, the
// check of an idle connection rarely needs a system call.
func (c *Conn) checkRequest(hasPolled bool) {
	in, write := &c.in, &c.out.operation
	if write.kind == plainWrite {
		return
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	write.err = in.check()
	isKnownIdle := hasPolled && !in.isReady
	if write.err != nil || write.kind == firstRequest || isKnownIdle {
		return
	}
	var first [1]byte
	in.isReady = call(opReceive, c.fd, first[:], unix.MSG_PEEK).errno() != unix.EAGAIN
	if in.isReady {
		write.err = errStale
	}
}

// mayWrite reports whether the write in progress may be made now. If not, the write has its error.
func (s *side) mayWrite() bool {
	if s.err == nil && (s.kind == plainWrite || s.isClosed) {
		s.err = s.check()
	}
	return s.err == nil
}

// finishWrite takes the result of a system call.
func (s *side) finishWrite(r result) {
	switch {
	case r >= 0:
		s.count = int(r)
	case r.errno() != unix.EAGAIN:
		s.err = os.NewSyscallError("write", r.errno())
	}
}

// writeRest waits for room in the socket until all of p is written.
func (c *Conn) writeRest(p []byte, written int) (int, error) {
	out := &c.out
	out.mu.Lock()
	defer out.mu.Unlock()
	for written < len(p) {
		if err := out.check(); err != nil {
			return written, err
		}
		switch r := call(opSend, c.fd, p[written:], 0); {
		case r >= 0:
			written += int(r)
		case r.errno() != unix.EAGAIN:
			return written, os.NewSyscallError("write", r.errno())
		default:
			out.isReady = false
			if err := c.awaitReady(out); err != nil {
				return written, err
			}
		}
	}
	return written, nil
}
