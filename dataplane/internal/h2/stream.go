package h2

import (
	"net"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/stead-io/stead/internal/http/upstream"
)

// Stream presents a request in HTTP/2 as an HTTP/1.1 connection: Read returns the request, and Write accepts the
// response. One goroutine may read while another writes.
type Stream struct {
	conn        *conn
	id          uint32
	fault       error
	contentType string

	// The connection's lock guards the rest.
	changed  sync.Cond // wakes Read and Write
	isServed bool      // the stream has a worker
	isClosed bool      // by Close
	err      error     // why the stream was reset
	onCancel func()

	request      request
	inflow       inflow
	reading      deadline
	isDiscarding bool // see CloseWrite

	response     responseTranslator
	window       int64 // bytes of the body that the client accepts
	part         part  // what is left to queue while isSending
	isSending    bool
	withheld     part // the end of an early response; see respond
	hasResponded bool // the end of the stream is queued
	writing      deadline
	writeBy      time.Time     // deadline of the last Write; zero: none
	endTimeout   time.Duration // for the withheld part, after the rest of the body was discarded
}

// newStream returns the stream that a block begins.
func newStream(c *conn, b *block) *Stream {
	s := &Stream{conn: c, id: b.stream, window: c.out.windowInitial}
	s.changed.L = &c.mu
	s.response.to, s.response.headOnly = s, b.method == http.MethodHead
	s.fault = s.request.translateHead(b, c.config.HeadMax)
	if fields := named(b.fields, "content-type"); len(fields) > 0 {
		s.contentType = fields[0].Value
	}
	s.inflow = newInflow(c.config.Budget, s.request.left != lengthUnknown)
	return s
}

// Fault returns why the request is invalid, a wire.SyntaxError or ErrHeadTooLarge, or nil. After a fault Read returns no data.
func (s *Stream) Fault() error { return s.fault }

// SetBudget makes the stream's window grow from another budget than Config.Budget. It does nothing if the window has grown already.
func (s *Stream) SetBudget(budget *upstream.Budget) {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	if s.inflow.size == windowStream {
		s.inflow.budget = budget
	}
}

// ContentType returns the request's Content-Type, or "". It is known also after a Fault.
func (s *Stream) ContentType() string { return s.contentType }

// EndConnection tells the client to send no more requests on this connection (GOAWAY), which ends after its last response.
func (s *Stream) EndConnection() {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	s.conn.finish()
}

// OnCancel sets a function that is called if the stream is reset or its connection ends. If that has happened, OnCancel calls it.
func (s *Stream) OnCancel(cancel func()) {
	s.conn.mu.Lock()
	s.onCancel = cancel
	isCancelled := s.err != nil
	s.conn.mu.Unlock()
	if isCancelled {
		cancel()
	}
}

// Read reads the request as HTTP/1.1. It returns io.ErrUnexpectedEOF if the client has gone.
func (s *Stream) Read(p []byte) (int, error) {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	if s.fault != nil && !s.isDiscarding {
		return 0, s.fault
	}
	if s.reading.hasPassed() && !s.isClosed {
		return 0, os.ErrDeadlineExceeded
	}
	for !s.isClosed {
		n, ofBody := s.request.read(p)
		if ofBody > 0 {
			s.measure(ofBody)
			s.free(ofBody)
			s.conn.out.flush()
		}
		if n > 0 || len(p) == 0 {
			return n, nil
		}
		if s.err != nil {
			return 0, s.err
		}
		if err := s.request.endError(); err != nil {
			return 0, err
		}
		if err := s.reading.wait(&s.changed); err != nil {
			return 0, err
		}
	}
	return 0, net.ErrClosed
}

// free returns bytes of the body to the window.
func (s *Stream) free(n int) {
	if s.request.hasEnded {
		s.inflow.end(s.request.body.size)
		return
	}
	s.conn.out.updateWindow(s.id, s.inflow.free(n, s.request.unread()))
}

// measure counts bytes of the body that were read, for the size of the window.
func (s *Stream) measure(n int) {
	if !s.request.hasEnded && s.inflow.isDue(n) {
		s.conn.beginTrip()
	}
	if trip := s.conn.trip; trip.isOpen {
		s.inflow.measure(n, trip.number)
	}
}

// Write writes bytes of the response, as HTTP/1.1. When it returns, they are on their way to the client, except for the end of
// the response, which may wait until the stream ends.
func (s *Stream) Write(p []byte) (int, error) {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	if s.isClosed {
		return 0, net.ErrClosed
	}
	err := s.response.write(p)
	if !s.hasResponded {
		s.conn.out.flush()
	}
	if err != nil {
		return 0, err
	}
	s.writeBy = s.writing.at
	s.reading.postpone(s.writeBy)
	return len(p), nil
}

// Close closes the stream and interrupts Read and Write.
func (s *Stream) Close() error {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	s.isClosed = true
	s.reading.set(past, &s.changed)
	s.writing.set(past, &s.changed)
	return nil
}

// LocalAddr and RemoteAddr return those of the client's connection.
func (s *Stream) LocalAddr() net.Addr  { return s.conn.socket.LocalAddr() }
func (s *Stream) RemoteAddr() net.Addr { return s.conn.socket.RemoteAddr() }

// SetDeadline, SetReadDeadline and SetWriteDeadline are those of a net.Conn. A Write that succeeds extends the deadline of a Read
// that waits to its own. After a timeout of Write the stream is reset.
func (s *Stream) SetDeadline(at time.Time) error {
	_ = s.SetReadDeadline(at)
	return s.SetWriteDeadline(at)
}

func (s *Stream) SetReadDeadline(at time.Time) error  { return s.setDeadline(&s.reading, at) }
func (s *Stream) SetWriteDeadline(at time.Time) error { return s.setDeadline(&s.writing, at) }

func (s *Stream) setDeadline(d *deadline, at time.Time) error {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	d.set(at, &s.changed)
	return nil
}

var _ net.Conn = (*Stream)(nil)
