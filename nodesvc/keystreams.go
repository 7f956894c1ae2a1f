package nodesvc

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"
)

// socketGrace is how long a handler has to close its socket itself, after the context of its request has ended.
const socketGrace = time.Second

// keyStreams has the sockets and streamed responses in progress, to end them when an operator suspends their key.
type keyStreams struct {
	mu   sync.Mutex
	open map[*epochWriter]net.Conn // nil unless the connection was hijacked
}

// keyStream is what an epochWriter knows for keyStreams.
type keyStream struct {
	restrictions *restrictions      // nil: the response is not ended
	cancel       context.CancelFunc // of a request to switch protocols; may be nil
	isOpen       bool
}

// beginStream is called when a part of the response is flushed, or its connection is hijacked.
func (w *epochWriter) beginStream(conn net.Conn) {
	r := w.stream.restrictions
	if r == nil || w.stream.isOpen && conn == nil {
		return
	}
	w.stream.isOpen = true
	r.streams.mu.Lock()
	defer r.streams.mu.Unlock()
	if r.streams.open == nil {
		r.streams.open = make(map[*epochWriter]net.Conn)
	}
	if r.streams.open[w] = conn; r.isSuspendedByOperator(w.request.route.Key) {
		r.streams.interrupt(w)
	}
}

// endStream is called when the handler has returned.
func (w *epochWriter) endStream() {
	if w.stream.isOpen {
		streams := &w.stream.restrictions.streams
		streams.mu.Lock()
		defer streams.mu.Unlock()
		delete(streams.open, w)
	}
}

// interruptIf ends the streams of some keys.
func (s *keyStreams) interruptIf(isSuspended func(key []byte) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for w := range s.open {
		if isSuspended(w.request.route.Key) {
			s.interrupt(w)
		}
	}
}

// interrupt ends the context of a request, and fails its connection. The lock keeps its handler from returning.
func (s *keyStreams) interrupt(w *epochWriter) {
	conn := s.open[w]
	delete(s.open, w)
	if w.stream.cancel != nil {
		w.stream.cancel()
	}
	if conn != nil {
		time.AfterFunc(socketGrace, func() { _ = conn.Close() })
		return
	}
	limits, past := http.NewResponseController(w.ResponseWriter), time.Unix(1, 0)
	_ = limits.SetWriteDeadline(past)
	_ = limits.SetReadDeadline(past) // net/http then ends the context
	if stream, isMux := unwrapTo[interface{ Cancel() }](w.ResponseWriter); isMux {
		stream.Cancel()
	}
}
