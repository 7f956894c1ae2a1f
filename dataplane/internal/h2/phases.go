package h2

import (
	"time"

	"golang.org/x/net/http2"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/http/socket"
)

// phase is the state of a connection. It only advances, and may skip phases.
type phase uint8

const (
	awaitingPreface phase = iota
	awaitingSettings
	serving
	draining   // the first GOAWAY is sent; the server accepts the requests that are on their way
	finishing  // the final GOAWAY is sent; the server ignores new streams, and completes the open ones
	delivering // all is written; the server waits until the kernel has delivered it
	closing    // nothing is left to do; the server waits for the client to close the connection
	closed
)

// drainPing is the data of the PING after the first GOAWAY. Its acknowledgement follows the client's last request.
var drainPing = [8]byte{'d', 'r', 'a', 'i', 'n', 'i', 'n', 'g'}

// past is a deadline that has expired.
var past = time.Unix(1, 0)

// enter begins a phase, or continues it. After the timeout, onTimer ends it.
func (c *conn) enter(next phase, timeout time.Duration) {
	c.phase, c.timerAt = next, time.Now().Add(timeout)
	if c.timer == nil {
		c.timer = time.AfterFunc(timeout, c.onTimer)
		return
	}
	c.timer.Reset(timeout)
}

func (c *conn) onTimer() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Now().Before(c.timerAt) { // another phase has begun since the timer fired
		return
	}
	switch c.phase {
	case awaitingPreface, awaitingSettings, closing:
		_ = c.socket.SetReadDeadline(past)
	case serving:
		c.checkIdle()
	case draining:
		c.finish()
	case delivering:
		c.checkDelivered()
	case finishing, closed:
	}
}

// checkIdle drains the connection if it has been idle for too long. Requests do not move the timer, because that costs time.
func (c *conn) checkIdle() {
	left := c.config.IdleTimeout
	if len(c.streams) == 0 {
		left -= time.Since(c.idleSince)
	}
	if left > 0 {
		c.enter(serving, left)
		return
	}
	c.drain()
}

// drain tells the client to send no more requests, but refuses none yet (RFC 9113, section 6.8).
func (c *conn) drain() {
	if c.phase != serving {
		return
	}
	_ = c.out.control().WriteGoAway(streamIDMax, http2.ErrCodeNo, nil)
	_ = c.out.control().WritePing(false, drainPing)
	c.out.flush()
	c.enter(draining, goAwayTimeout)
}

// finish tells the client which request is the last one that is served.
func (c *conn) finish() {
	if c.phase >= finishing {
		return
	}
	_ = c.out.control().WriteGoAway(c.lastID, http2.ErrCodeNo, nil)
	c.out.flush()
	c.phase = finishing
}

// closeIfFinished begins the last phases, once the last response after the final GOAWAY is written.
func (c *conn) closeIfFinished() {
	if c.phase == finishing && len(c.streams) == 0 && c.out.isIdle() {
		c.checkDelivered()
	}
}

// checkDelivered keeps the connection open while a slow client still receives responses. After Close, its next frame would make the kernel
// reset the connection and drop them. The client must make progress within StreamTimeout.
func (c *conn) checkDelivered() {
	left := socket.Undelivered(transport.RawConn(c.socket))
	if left != c.undelivered {
		c.undelivered, c.idleSince = left, time.Now()
	}
	if left > farewellMax && time.Since(c.idleSince) < c.config.StreamTimeout {
		c.enter(delivering, deliveryInterval)
		return
	}
	c.enter(closing, goAwayTimeout)
}

// fail ends the connection after an error of the client.
func (c *conn) fail(code http2.ErrCode) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.enter(closing, goAwayTimeout)
	c.cancelStreams()
	_ = c.out.control().WriteGoAway(c.lastID, code, nil)
	c.out.flush()
}
