package limits

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/endpoint"
)

// socketGrace is how long a handler has to close its socket itself, after the context of its request has ended.
const socketGrace = time.Second

// Stream is a response that may become a socket or a stream, which ends when an operator suspends its key.
type Stream struct {
	Restrictions *Restrictions      // nil: the response is not ended
	Cancel       context.CancelFunc // of a request to switch protocols; may be nil
	isOpen       bool
}

// streams has the sockets and streamed responses in progress.
type streams struct {
	mu   sync.Mutex
	open map[*Stream]openStream
}

type openStream struct {
	key    []byte
	writer http.ResponseWriter
	conn   net.Conn // nil unless the connection was hijacked
}

// Begin is called when a part of the response is flushed, or with conn when its connection is hijacked.
func (s *Stream) Begin(key []byte, w http.ResponseWriter, conn net.Conn) {
	r := s.Restrictions
	if r == nil || s.isOpen && conn == nil {
		return
	}
	s.isOpen = true
	r.streams.mu.Lock()
	defer r.streams.mu.Unlock()
	if r.streams.open == nil {
		r.streams.open = make(map[*Stream]openStream)
	}
	if r.streams.open[s] = (openStream{key, w, conn}); r.isSuspendedByOperator(key) {
		r.streams.interrupt(s)
	}
}

// End is called when the handler has returned.
func (s *Stream) End() {
	if s.isOpen {
		all := &s.Restrictions.streams
		all.mu.Lock()
		defer all.mu.Unlock()
		delete(all.open, s)
	}
}

// interruptIf ends the streams of some keys.
func (all *streams) interruptIf(isSuspended func(key []byte) bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for s, open := range all.open {
		if isSuspended(open.key) {
			all.interrupt(s)
		}
	}
}

// interrupt ends the context of a request, and fails its connection. The lock keeps its handler from returning.
func (all *streams) interrupt(s *Stream) {
	open := all.open[s]
	delete(all.open, s)
	if s.Cancel != nil {
		s.Cancel()
	}
	if open.conn != nil {
		time.AfterFunc(socketGrace, func() { _ = open.conn.Close() })
		return
	}
	response, past := http.NewResponseController(open.writer), time.Unix(1, 0)
	_ = response.SetWriteDeadline(past)
	_ = response.SetReadDeadline(past) // net/http then ends the context
	if stream, isMux := endpoint.UnwrapTo[interface{ Cancel() }](open.writer); isMux {
		stream.Cancel()
	}
}
