package peer

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/internal/http/socket"
	"github.com/stead-io/stead/internal/pace"
)

const (
	readBuffer  = 32 << 10 // bytes
	writeBuffer = 64 << 10 // bytes: small frames are written together, up to this size
)

// Reasons for which this node ends a connection.
var (
	errReplaced           = errors.New("the node has opened a newer connection")
	errUnlisted           = errors.New("the control plane no longer lists the node")
	errAddressChanged     = errors.New("the node has another address")
	errClosed             = errors.New("this node closes its connections")
	errQueueFull          = errors.New("too many bytes are queued for the node")
	errUnexpectedGreeting = errors.New("the node has sent a second greeting")
)

// peerConn is a connection after the exchange of greetings.
type peerConn struct {
	peer     Hello
	conn     net.Conn
	in       *deadlineReader
	reader   *bufio.Reader // of in
	queue    *queue
	counters *counters
	since    time.Time
	ended    chan struct{} // closed after the handler's last call

	once  sync.Once
	cause error // why the connection ends; set by once
}

// counters count what all connections with one node have transferred.
type counters struct {
	connections                            atomic.Uint64
	framesIn, framesOut, bytesIn, bytesOut atomic.Uint64
	lastReceived                           atomic.Int64 // in nanoseconds of Unix time
}

// lastReceivedAt returns when anything was received; zero: never.
func (c *counters) lastReceivedAt() time.Time {
	if last := c.lastReceived.Load(); last != 0 {
		return time.Unix(0, last)
	}
	return time.Time{}
}

func newPeerConn(conn net.Conn, in *deadlineReader, reader *bufio.Reader, peer Hello) *peerConn {
	in.conn = socket.Quiet(conn)
	return &peerConn{peer: peer, conn: conn, in: in, reader: reader, queue: newQueue(), ended: make(chan struct{})}
}

// countIn counts the connection, and from now on what it transfers.
func (c *peerConn) countIn(counters *counters) {
	c.counters, c.in.counters, c.since = counters, counters, time.Now()
	counters.connections.Add(1)
	counters.lastReceived.Store(c.since.UnixNano())
}

// closeWith ends the connection. Only the first cause is kept. It does not block.
func (c *peerConn) closeWith(cause error) {
	c.once.Do(func() {
		c.cause = cause
		c.queue.close()
		closeNow(c.conn)
	})
}

// run sends and receives frames until the connection ends.
func (c *peerConn) run(handler Handler, config Config) {
	written := make(chan struct{})
	go func() {
		defer close(written)
		c.closeWith(c.writeLoop(config))
	}()
	handler.Connected(c.peer)
	c.closeWith(c.readLoop(handler))
	<-written
}

// readLoop passes the frames that arrive to the handler.
func (c *peerConn) readLoop(handler Handler) error {
	var pieces assembler
	for {
		f, err := readFrame(c.reader, bodyLimit)
		if err != nil {
			return fmt.Errorf("cannot read from the node: %w", err)
		}
		c.counters.framesIn.Add(1)
		switch {
		case f.lane == lanePiece:
			body, complete, err := pieces.add(f)
			if err != nil {
				return err
			}
			if complete {
				handler.Receive(c.peer, f.kind, body)
			}
		case f.lane != laneOwn:
			handler.Receive(c.peer, f.kind, f.body)
		case f.kind != kindHeartbeat:
			return errUnexpectedGreeting
		}
	}
}

// writeLoop sends what is queued, and a heartbeat if nothing was queued for a while.
func (c *peerConn) writeLoop(config Config) error {
	w := bufio.NewWriterSize(&deadlineWriter{socket.Quiet(c.conn), config.WriteTimeout, c.counters}, writeBuffer)
	idle, paused := time.NewTimer(config.Heartbeat), time.NewTimer(0)
	defer idle.Stop()
	defer paused.Stop()
	var spare []frame
	for {
		urgent, bulkWaits, open := c.queue.popUrgent(spare)
		if !open {
			return errClosed
		}
		spare = urgent
		var last lastFrame
		if bulkWaits {
			size, pause := c.room()
			if size > 0 {
				last = c.queue.popBulk(size)
			} else {
				paused.Reset(pause)
			}
		}
		if len(urgent) == 0 && last.frame == nil {
			select {
			case <-c.queue.wake:
				runtime.Gosched() // other goroutines may be about to send: their frames then go out in the same write
				continue
			case <-paused.C:
				continue
			case <-idle.C:
				last.frame = &frame{kind: kindHeartbeat, lane: laneOwn}
			}
		}
		if err := c.writeFrames(w, urgent, last); err != nil {
			return fmt.Errorf("cannot write to the node: %w", err)
		}
		idle.Reset(pace.Align(config.Heartbeat))
	}
}

// room returns how many bytes of a bulk frame may be written now. If there are none, it returns how long to wait.
func (c *peerConn) room() (size int, pause time.Duration) {
	if l, known := linkOf(c.conn); known {
		return l.room()
	}
	return BulkMax, 0
}

// lastFrame is what follows the urgent frames: a bulk frame, a piece of one, a heartbeat or nothing.
type lastFrame struct {
	*frame
	sent *bulkFrame // of which nothing is left after it; nil: none
}

// writeFrames writes urgent frames and then last, in one write if they are small.
func (c *peerConn) writeFrames(w *bufio.Writer, urgent []frame, last lastFrame) (err error) {
	if last.sent != nil {
		defer func() { last.sent.done <- sendError(err) }()
	}
	for _, f := range urgent {
		if err := writeFrame(w, f); err != nil {
			return err
		}
	}
	written := len(urgent)
	if last.frame != nil {
		if err := writeFrame(w, *last.frame); err != nil {
			return err
		}
		written++
	}
	if err := w.Flush(); err != nil {
		return err
	}
	c.counters.framesOut.Add(uint64(written))
	c.queue.written(urgent)
	return nil
}

// sendError is what SendBulk returns if its frame could not be written.
func sendError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrNotConnected, err)
}
