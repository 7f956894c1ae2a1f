package h2

import (
	"io"
	"slices"
	"time"

	"golang.org/x/net/http2"

	"github.com/stead-io/stead/internal/http/wire"
)

// errFrames is the error of a stream that the server has reset.
const errFrames = wire.SyntaxError("the frames of the request are invalid")

// errClientGone is the error of a stream that the client has reset, or whose connection has ended.
var errClientGone = io.ErrUnexpectedEOF

// open opens a stream, and serves it as soon as fewer than StreamsMax are served.
func (c *conn) open(s *Stream) error {
	if len(c.waiting) >= waitingPerStream*c.streamsExpected() {
		return errFlood
	}
	c.streams[s.id] = s
	c.flood.credit()
	if c.isLate {
		c.drain()
	}
	c.waiting = append(c.waiting, s)
	c.serveWaiting()
	return nil
}

// streamsExpected returns how many streams a client that keeps the rules may have begun at a time.
func (c *conn) streamsExpected() int { return max(c.config.StreamsMax, streamsAssumed) }

// serveWaiting gives workers to the streams that wait, in their order. It drops those that were reset.
func (c *conn) serveWaiting() {
	taken := 0
	for ; taken < len(c.waiting) && c.served < c.config.StreamsMax; taken++ {
		if s := c.waiting[taken]; s.err == nil {
			s.isServed = true
			c.served++
			c.start(s)
		}
	}
	c.waiting = slices.Delete(c.waiting, 0, taken)
}

// isIdle reports whether the client has not begun a stream (RFC 9113, section 5.1).
func (c *conn) isIdle(id uint32) bool { return id%2 == 0 || id > c.lastID }

// ignores reports whether the client may have sent frames of a stream before it learned that the server has ended it.
func (c *conn) ignores(id uint32) bool {
	if id > c.lastID {
		return c.phase >= finishing
	}
	return slices.Contains(c.resets, id)
}

// reset resets a stream, which need not be open.
func (c *conn) reset(id uint32, code http2.ErrCode) {
	_ = c.out.control().WriteRSTStream(id, code)
	if len(c.resets) == resetsPerStream*c.streamsExpected() {
		c.resets = slices.Delete(c.resets, 0, 1)
	}
	c.resets = append(c.resets, id)
	if s := c.streams[id]; s != nil {
		c.cancel(s, errFrames)
	}
}

// cancel closes an open stream before its end. Its Read and Write return the error.
func (c *conn) cancel(s *Stream, err error) {
	s.err = err
	c.remove(s)
	c.out.withdraw(s)
	s.dropBody()
	if !s.isServed {
		s.request = request{}
	}
	s.changed.Broadcast()
	if s.onCancel != nil {
		c.tasks.Go(s.onCancel)
	}
}

func (c *conn) cancelStreams() {
	for _, s := range c.streams {
		c.cancel(s, errClientGone)
	}
}

// removeIfEnded closes a stream that both sides have ended.
func (c *conn) removeIfEnded(s *Stream) {
	if s.request.hasEnded && s.hasResponded {
		c.remove(s)
	}
}

func (c *conn) remove(s *Stream) {
	delete(c.streams, s.id)
	if len(c.streams) == 0 {
		c.idleSince = time.Now()
		c.closeIfFinished()
	}
}
