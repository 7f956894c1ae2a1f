//go:build linux && (amd64 || arm64)

package poller

import (
	"net"
	"os"
	"sync"
	"time"

	"github.com/stead-io/stead/internal/http/socket"
)

// side is one direction of a connection, with its one read or write in progress.
type side struct {
	turn sync.Mutex // held for a whole read or write, so that concurrent ones do not mix

	mu       sync.Mutex // also held during the system call, so that Close and a new deadline take effect before or after it
	changed  sync.Cond
	isClosed bool
	isReady  bool   // a call may succeed; false: it would get EAGAIN until epoll reports the socket
	isFinal  bool   // isReady stays true after a short read; see eventsFinal
	resume   func() // see Conn.WhenReadable

	deadline time.Time
	timer    *time.Timer // nil until there was a wait with a deadline
	timerAt  time.Time   // when it fires; zero: it does not run

	operation
}

// operation is a read or write that another goroutine may perform.
type operation struct {
	data      []byte
	pool      *socket.BufferPool // of a read without data: it lends the buffer
	buffer    *[]byte            // from pool
	isOffered bool               // of a read: its goroutine waits, and the loop may perform it
	kind      writeKind
	isDone    bool
	count     int
	err       error
}

// check returns the error of a read or write that begins now, or nil.
func (s *side) check() error {
	switch {
	case s.isClosed:
		return net.ErrClosed
	case !s.deadline.IsZero() && time.Until(s.deadline) <= 0:
		return os.ErrDeadlineExceeded
	}
	return nil
}

// wait returns after notify, at the latest at the deadline.
func (s *side) wait() {
	s.startTimer()
	s.changed.Wait()
}

// notify wakes the goroutine that waits, or calls resume.
func (s *side) notify() {
	s.isOffered = false
	s.changed.Signal()
	if resume := s.resume; resume != nil {
		s.resume = nil
		resume()
	}
}

// startTimer makes the timer fire at the deadline or before it. Most deadlines are extended many times and never reached, so a
// timer that is early stays.
func (s *side) startTimer() {
	isEarlyEnough := !s.timerAt.IsZero() && !s.timerAt.After(s.deadline)
	if s.deadline.IsZero() || isEarlyEnough {
		return
	}
	s.timerAt = s.deadline
	if s.timer == nil {
		s.timer = time.AfterFunc(time.Until(s.deadline), s.onTimer)
		return
	}
	s.timer.Reset(time.Until(s.deadline))
}

func (s *side) onTimer() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.timerAt = time.Time{}
	s.review()
}

// review ends a wait whose deadline has passed, and otherwise has the timer watch it.
func (s *side) review() {
	switch {
	case s.resume == nil:
		s.notify() // a goroutine that waits starts the timer itself
	case s.check() != nil:
		s.notify()
	default:
		s.startTimer()
	}
}

func (s *side) setDeadline(deadline time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosed {
		return net.ErrClosed
	}
	s.deadline = deadline
	s.review()
	return nil
}

// close ends all waits. After it, no read or write begins.
func (s *side) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isClosed = true
	if s.timer != nil {
		s.timer.Stop()
	}
	s.notify()
}
