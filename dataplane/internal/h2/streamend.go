package h2

import (
	"errors"
	"net/http"
	"slices"
	"time"

	"golang.org/x/net/http2"
)

// errNoHalfClose means that CloseWrite cannot help the client: it needs the end of the stream next.
var errNoHalfClose = errors.New("the response must end with its stream")

// run is the task that serves a stream.
func (s *Stream) run() {
	c := s.conn
	defer c.tasks.Done()
	c.serve(s)
	c.mu.Lock()
	defer c.mu.Unlock()
	s.end()
	c.served--
	c.serveWaiting()
	c.out.flushHere()
}

// respond sends a part of the response.
//
// It withholds the end of a response that is complete before its request, unless the status is 300 or more. After such a status
// clients stop sending. After another one they send on, but curl reads no more once it has as many bytes as Content-Length
// says, not even window updates. So the last byte waits for the end of the stream.
func (s *Stream) respond(p part) error {
	isEarly := p.isLast && !s.request.hasEnded
	if !isEarly || s.response.status >= http.StatusMultipleChoices {
		return s.send(p)
	}
	sent := max(0, len(p.data)-1)
	if sent > 0 {
		if err := s.send(part{data: p.data[:sent]}); err != nil {
			return err
		}
	}
	s.withheld = part{fields: slices.Clone(p.fields), data: slices.Clone(p.data[sent:]), isLast: true}
	return nil
}

// send waits until a part is queued. At the deadline it resets the stream.
func (s *Stream) send(p part) error {
	if s.err != nil {
		return s.err
	}
	s.conn.out.offer(s, p)
	for s.isSending {
		s.conn.out.flush()
		if err := s.writing.wait(&s.changed); err != nil {
			s.onCancel = nil // the caller learns it from the error
			s.conn.reset(s.id, http2.ErrCodeInternal)
			return err
		}
	}
	return s.err
}

// CloseWrite prepares for the rest of the body to be read after a complete response. From then on Read returns it also
// after a Fault, so that the caller can discard it. Otherwise the stream would be reset, with NO_ERROR, and some clients that
// are still sending lose the response then.
//
// CloseWrite returns an error if the response is incomplete or has trailers, and if the client accepts trailers, as gRPC
// does: such clients wait for the end of the stream, and know what the reset means.
func (s *Stream) CloseWrite() error {
	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()
	if !s.response.done() || s.response.hasTrailers || s.request.takesTrailers {
		return errNoHalfClose
	}
	s.isDiscarding, s.endTimeout = true, time.Until(s.writeBy)
	s.conn.out.flush()
	return nil
}

// end ends the stream after it was served. It resets the stream if the response or the request is incomplete.
func (s *Stream) end() {
	c := s.conn
	s.isClosed, s.onCancel = true, nil
	s.changed.Broadcast()
	if s.withheld.isLast {
		s.writing.at = s.writeBy
		if s.isDiscarding && !s.writeBy.IsZero() {
			s.writing.at = time.Now().Add(s.endTimeout)
		}
		_ = s.send(s.withheld)
	}
	switch {
	case s.err != nil:
	case !s.hasResponded:
		c.reset(s.id, http2.ErrCodeInternal)
	case !s.request.hasEnded:
		c.reset(s.id, http2.ErrCodeNo)
	}
	s.dropBody()
}

// dropBody drops what is not read of the body, and gives up the window.
func (s *Stream) dropBody() {
	s.request.dropBody()
	s.inflow.end(0)
}
