package suspects

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// A message need not have a response. Without one, it keeps its key's turn for messageTurn, and counts as Abandoned after messageTime.
const (
	messageTurn = 50 * time.Millisecond
	messageTime = time.Second
)

// socket is a connection to the service that has switched protocols. Its key is in progress from a write until the next read, so an
// idle socket is no suspect.
type socket struct {
	net.Conn
	tracker *Tracker
	ctx     context.Context
	key     []byte
	ended   atomic.Bool // the service has closed the connection, so it gets no more messages

	mu      sync.Mutex
	message *Call       // the last one; nil: the service has sent something since then
	timer   *time.Timer // ends it
}

// Socket returns a connection to the service whose messages count as calls of the key. Its Write fails while the key is suspended.
func (t *Tracker) Socket(ctx context.Context, service net.Conn, key []byte) net.Conn {
	return &socket{Conn: service, tracker: t, ctx: ctx, key: key}
}

// Write implements net.Conn.
func (s *socket) Write(data []byte) (int, error) {
	if s.ended.Load() {
		return s.Conn.Write(data)
	}
	message := new(Call)
	if err := s.tracker.Begin(s.ctx, message, s.key); err != nil {
		return 0, err
	}
	if message.endTurn != nil {
		time.AfterFunc(messageTurn, message.endTurn)
	}
	s.replace(message, NotSent)
	return s.Conn.Write(data)
}

// Read implements net.Conn.
func (s *socket) Read(data []byte) (int, error) {
	n, err := s.Conn.Read(data)
	if n > 0 {
		s.replace(nil, Answered)
	} else if err != nil {
		s.ended.Store(true)
		s.replace(nil, Broken)
	}
	return n, err
}

// replace ends the last message with an outcome. next is the one after it, or nil.
func (s *socket) replace(next *Call, outcome Outcome) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.message != nil {
		s.timer.Stop()
		s.tracker.End(s.message, outcome)
	}
	if s.message = next; next != nil {
		s.timer = time.AfterFunc(messageTime, func() { s.tracker.End(next, Abandoned) })
	}
}

// CloseWrite ends the stream to the service, which may still send.
func (s *socket) CloseWrite() error {
	if half, ok := s.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// Close implements net.Conn.
func (s *socket) Close() error {
	s.replace(nil, Abandoned)
	return s.Conn.Close()
}
