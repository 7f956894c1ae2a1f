package muxserver

import (
	"bufio"
	"bytes"
	"fmt"
	"net/http"
	"runtime/debug"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/muxframes"
)

// stream serves one request at a time, and is used again for others of its connection. The request and the responseWriter are only
// if the handler is Transient: others may keep them after they have returned.
type stream struct {
	conn     *conn
	flow     muxframes.Flow
	id       uint64
	source   bytes.Reader  // the head of the request
	lines    *bufio.Reader // of source
	fields   bytes.Buffer  // the head of the response
	buffered []byte        // of the response's body

	next   chan struct{}   // begins a request; nil: the stream has no goroutine yet
	names  []string        // of the response's headers
	writer *responseWriter // of the current request
}

// fieldsKeepMax is the capacity, in bytes, up to which the buffer for the head of a response is kept for the next one.
const fieldsKeepMax = 16 << 10

func newStream(c *conn) *stream {
	return &stream{conn: c, lines: bufio.NewReader(nil)}
}

// begin handles the frame that opens the stream.
func (s *stream) begin(f *muxframes.Frame) error {
	s.id = f.Stream
	if !s.conn.server.transient || s.writer == nil || !s.writer.reset(s.id) {
		s.writer = newResponseWriter(s)
	}
	s.flow.Reset(f.Stream, windowSize, s.conn.limits.Window)
	return s.flow.Receive(f)
}

// cancelReset cancels a request whose stream the proxy has reset. It does nothing if the stream serves another request by now.
func (s *stream) cancelReset(id uint64) {
	s.conn.out.Lock()
	defer s.conn.out.Unlock()
	if s.conn.streams[id] == s {
		s.cancel()
	}
}

// cancel cancels the request. conn.out is locked.
func (s *stream) cancel() {
	s.flow.Fail(s.id, errCancelled)
	s.writer.context.end(false)
}

// run serves one request after another, until next is closed. A new goroutine for each would have to grow its stack again.
func (s *stream) run() {
	for range s.next {
		s.serve()
	}
}

// serve runs the handler, and ends the stream.
func (s *stream) serve() {
	w := s.writer
	defer func() {
		if fault := recover(); fault != nil {
			s.abort(w, fault)
		}
	}()
	r, err := s.request(w)
	if err != nil {
		w.request = &http.Request{Method: http.MethodGet}
		api.NewProblem(api.CodeBadRequest, "cannot read the request: %v", err).WriteTo(w)
	} else {
		w.request = r
		s.setDeadlines()
		w.body, _ = r.Body.(*body)
		s.conn.server.handle(w, r)
	}
	if err := w.finish(); err != nil {
		s.resetFailed(w)
	}
}

// request reads the head of the request, as net/http does.
func (s *stream) request(w *responseWriter) (*http.Request, error) {
	head, err := s.flow.AwaitHead() // does not wait: begin has received it
	if err != nil {
		return nil, err
	}
	r := w.incoming
	if !w.parse(head) {
		if r, err = s.readUnusual(head); err != nil {
			return nil, err
		}
		r = r.WithContext(&w.context)
	}
	upgrade := s.conn.upgrade
	r.RemoteAddr, r.TLS, r.Close = upgrade.RemoteAddr, upgrade.TLS, false
	r.Body = http.NoBody
	if r.ContentLength != 0 {
		b := &body{stream: s, id: s.id, request: r, length: r.ContentLength}
		b.expected.Store(r.Header.Get("Expect") != "")
		r.Body = b
	}
	return r, nil
}

// readUnusual reads a head that parseHead does not.
func (s *stream) readUnusual(head []byte) (*http.Request, error) {
	s.source.Reset(head)
	s.lines.Reset(&s.source)
	r, err := http.ReadRequest(s.lines)
	if err != nil {
		return nil, err
	}
	switch {
	case s.lines.Buffered() > 0 || s.source.Len() > 0:
		return nil, fmt.Errorf("bytes follow the head")
	case r.ProtoMajor != 1 || r.ProtoMinor != 1:
		return nil, fmt.Errorf("it is %s", api.Truncate(r.Proto))
	case r.Host == "":
		return nil, fmt.Errorf("it has no Host")
	case !isValid(r.Header):
		return nil, fmt.Errorf("a header field has a character that is not allowed")
	}
	return r, nil
}

// isValid reports whether all names are tokens, and no value has control characters. The server of net/http checks the same.
func isValid(header http.Header) bool {
	for name, values := range header {
		if !isToken(name) || slices.ContainsFunc(values, func(value string) bool { return !isValue(value) }) {
			return false
		}
	}
	return true
}

// setDeadlines applies the server's ReadTimeout and WriteTimeout to the request and the response.
func (s *stream) setDeadlines() {
	server := s.conn.httpServer
	if server == nil {
		return
	}
	if server.ReadTimeout > 0 {
		s.flow.SetReadDeadline(time.Now().Add(server.ReadTimeout))
	}
	if server.WriteTimeout > 0 {
		s.flow.SetWriteDeadline(time.Now().Add(server.WriteTimeout))
	}
}

// abort ends a stream whose handler has panicked.
func (s *stream) abort(w *responseWriter, fault any) {
	if fault != http.ErrAbortHandler {
		s.conn.server.logger.Error("a handler has panicked", "panic", fault, "stack", string(debug.Stack()))
	}
	s.resetFailed(w)
}

// resetFailed resets a stream, so that the proxy does not mistake an incomplete response for a complete one.
func (s *stream) resetFailed(w *responseWriter) {
	s.end(w, false, func(queue []byte) []byte { return muxframes.AppendReset(queue, w.id, muxframes.CodeFailed) })
}

// end queues the last frames of the response, and frees the stream. complete says that the response is. The handler's body and
// responseWriter no longer use the stream after that.
func (s *stream) end(w *responseWriter, complete bool, appendLast func([]byte) []byte) {
	c := s.conn
	w.returned.Store(true)
	s.flow.Fail(w.id, http.ErrBodyReadAfterClose)
	if w.body != nil {
		_ = w.body.Close()
	}
	w.context.end(true)
	c.out.Lock()
	c.out.SetBuffer(appendLast(c.out.Buffer()))
	if complete && !s.flow.Complete() {
		c.out.SetBuffer(muxframes.AppendReset(c.out.Buffer(), w.id, muxframes.CodeDone))
	}
	if s.fields.Cap() > fieldsKeepMax {
		s.fields = bytes.Buffer{}
	}
	c.removeStream(s, w.id)
	c.out.FlushAndUnlock()
}
