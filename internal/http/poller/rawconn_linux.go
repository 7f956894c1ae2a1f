//go:build linux && (amd64 || arm64)

package poller

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// SyscallConn lets the caller make system calls of its own, such as splice.
func (c *Conn) SyscallConn() (syscall.RawConn, error) { return (*rawConn)(c), nil }

// rawConn is a Conn as a syscall.RawConn.
type rawConn Conn

func (r *rawConn) Control(do func(fd uintptr)) error {
	c := (*Conn)(r)
	return c.describe("raw-control", c.withDescriptor(do))
}

func (r *rawConn) Read(try func(fd uintptr) (done bool)) error {
	c := (*Conn)(r)
	return c.describe("raw-read", c.retry(&c.in, try))
}

func (r *rawConn) Write(try func(fd uintptr) (done bool)) error {
	c := (*Conn)(r)
	return c.describe("raw-write", c.retry(&c.out, try))
}

// retry calls try until it is done, and waits for the socket in between. It unlocks the side meanwhile, so that try cannot stop the loop.
func (c *Conn) retry(s *side, try func(fd uintptr) (done bool)) error {
	s.turn.Lock()
	defer s.turn.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.check()
	for err == nil {
		done := false
		s.isReady = false // before the call, so that no event during it is lost
		s.mu.Unlock()
		sometimesWakeMonitor()
		err = c.withDescriptor(func(fd uintptr) { done = try(fd) })
		s.mu.Lock()
		if done || err != nil {
			s.isReady = true // nothing says that try has emptied the socket
			return err
		}
		err = c.awaitReady(s)
	}
	return err
}

// awaitReady waits until epoll reports a side, which must be locked. Few connections ever wait for room to write, so epoll watches that only
// from the first wait on.
func (c *Conn) awaitReady(s *side) error {
	for {
		if err := s.check(); err != nil || s.isReady {
			return err
		}
		if s == &c.out && !c.watchesOut {
			if err := c.loop.watch(c, unix.EPOLL_CTL_MOD, eventsIn|eventsOut); err != nil {
				return err
			}
			c.watchesOut = true
		}
		s.wait()
	}
}
