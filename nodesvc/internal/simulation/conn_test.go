package simulation

import (
	"io"
	"net"
	"os"
	"time"
)

// inFlightMax is how many bytes can be in flight before a write blocks.
const inFlightMax = 256 << 10

// stream is one direction of a connection. The network's mutex guards it.
type stream struct {
	network      *network
	from, to     host
	pieces       []piece
	size         int   // number of bytes in pieces
	broken       error // set when the connection was reset
	writerClosed bool
	readerClosed bool
	changed      chan struct{}
}

// piece is data that arrives at once.
type piece struct {
	at   time.Time
	data []byte
}

// stream makes a stream. The network must be locked.
func (n *network) stream(from, to host) *stream {
	s := &stream{network: n, from: from, to: to, changed: make(chan struct{})}
	n.streams[s] = true
	return s
}

func (s *stream) wake() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// read reads what has arrived. If that is nothing, it returns when to try again, at the latest.
func (s *stream) read(p []byte, now time.Time) (n int, again time.Time, err error) {
	switch {
	case s.readerClosed:
		return 0, again, net.ErrClosed
	case s.broken != nil:
		return 0, again, s.broken
	case len(s.pieces) == 0 && s.writerClosed:
		return 0, again, io.EOF
	case len(s.pieces) == 0 || !s.network.isOpen(s.from, s.to):
		return 0, again, nil
	case s.pieces[0].at.After(now):
		return 0, s.pieces[0].at, nil
	}
	first := &s.pieces[0]
	n = copy(p, first.data)
	if first.data = first.data[n:]; len(first.data) == 0 {
		s.pieces = s.pieces[1:]
	}
	s.size -= n
	s.wake()
	return n, again, nil
}

// write sends bytes, occasionally in two pieces, so that a reset can come between them.
func (s *stream) write(p []byte, now time.Time) (n int, err error) {
	switch {
	case s.writerClosed:
		return 0, net.ErrClosed
	case s.broken != nil:
		return 0, s.broken
	case s.readerClosed:
		return 0, errReset
	}
	n = min(len(p), inFlightMax-s.size)
	if n == 0 {
		return 0, nil
	}
	first := n
	if n > 1 && s.network.random.IntN(20) == 0 {
		first = 1 + s.network.random.IntN(n-1)
	}
	s.add(p[:first], now)
	if first < n {
		s.add(p[first:n], now)
	}
	s.wake()
	return n, nil
}

func (s *stream) add(p []byte, now time.Time) {
	at := now.Add(s.network.randomDelay())
	if last := len(s.pieces); last > 0 && s.pieces[last-1].at.After(at) {
		at = s.pieces[last-1].at
	}
	s.pieces = append(s.pieces, piece{at, append([]byte(nil), p...)})
	s.size += len(p)
}

// conn is one end of a connection.
type conn struct {
	in, out             *stream
	readUntil, putUntil time.Time // guarded by the network's mutex
}

func (c *conn) Read(p []byte) (int, error) {
	return c.try(c.in, &c.readUntil, func(now time.Time) (int, time.Time, error) { return c.in.read(p, now) })
}

func (c *conn) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		var n int
		n, err = c.try(c.out, &c.putUntil, func(now time.Time) (int, time.Time, error) {
			n, err := c.out.write(p[written:], now)
			return n, time.Time{}, err
		})
		written += n
	}
	return written, err
}

// try calls f until it returns data or an error, or the deadline has passed.
func (c *conn) try(on *stream, until *time.Time, f func(time.Time) (int, time.Time, error)) (int, error) {
	network := on.network
	for {
		network.mu.Lock()
		now := time.Now()
		if !until.IsZero() && !now.Before(*until) {
			network.mu.Unlock()
			return 0, os.ErrDeadlineExceeded
		}
		n, again, err := f(now)
		changed := on.changed
		if again.IsZero() || !until.IsZero() && until.Before(again) {
			again = *until
		}
		network.mu.Unlock()
		if n > 0 || err != nil {
			return n, err
		}
		await(changed, again)
	}
}

// await waits for a channel until the given time, or forever if that is zero.
func await(changed <-chan struct{}, until time.Time) {
	if until.IsZero() {
		<-changed
		return
	}
	timer := time.NewTimer(time.Until(until))
	defer timer.Stop()
	select {
	case <-changed:
	case <-timer.C:
	}
}

// Close sends the end of the stream after what was written.
func (c *conn) Close() error {
	network := c.in.network
	network.mu.Lock()
	defer network.mu.Unlock()
	c.in.readerClosed, c.out.writerClosed = true, true
	c.in.wake()
	c.out.wake()
	delete(network.streams, c.in)
	return nil
}

func (c *conn) SetDeadline(t time.Time) error {
	_ = c.SetReadDeadline(t)
	return c.SetWriteDeadline(t)
}

func (c *conn) SetReadDeadline(t time.Time) error  { return c.until(&c.readUntil, c.in, t) }
func (c *conn) SetWriteDeadline(t time.Time) error { return c.until(&c.putUntil, c.out, t) }

func (c *conn) until(which *time.Time, on *stream, t time.Time) error {
	on.network.mu.Lock()
	defer on.network.mu.Unlock()
	*which = t
	on.wake()
	return nil
}

func (c *conn) LocalAddr() net.Addr  { return address(c.out.from) }
func (c *conn) RemoteAddr() net.Addr { return address(c.out.to) }

type address host

func (a address) Network() string { return "simulated" }
func (a address) String() string  { return string(a) }
