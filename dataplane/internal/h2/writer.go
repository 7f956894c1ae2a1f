package h2

import (
	"bytes"
	"runtime"
	"sync"
	"time"

	"golang.org/x/net/http2"

	"github.com/stead-io/stead/api/transport"
)

// batchKeepMax is the largest capacity of a batch that is used again, in bytes.
const batchKeepMax = 4 * queueHigh

// batch has frames that go out in one write. Batches are pooled, so that an idle connection has none.
type batch struct {
	frames bytes.Buffer
	framer *http2.Framer // writes to frames
	block  bytes.Buffer  // encoded fields that are not in a frame yet
}

var batches = sync.Pool{New: func() any {
	b := new(batch)
	b.framer = http2.NewFramer(&b.frames, nil)
	return b
}}

func (b *batch) release() {
	if b.frames.Cap() <= batchKeepMax {
		b.frames.Reset()
		batches.Put(b)
	}
}

// isIdle reports whether all frames are written.
func (o *output) isIdle() bool { return o.queue == nil && !o.isWriting }

// needsWriter reports whether frames are queued that no worker is about to write.
func (o *output) needsWriter() bool { return o.queue != nil && !o.isWriting && o.conn.phase != closed }

// flush has a worker write the queue. It does not wait, so that a client that does not read blocks no deadline and no reset.
func (o *output) flush() {
	if o.needsWriter() {
		o.isWriting = true
		o.conn.start(o)
	}
}

// flushHere is flush for a worker that has nothing else to do: it writes the queue itself.
func (o *output) flushHere() {
	if o.needsWriter() {
		o.isWriting = true
		o.write()
	}
}

// run is the task of flush.
func (o *output) run() {
	defer o.conn.tasks.Done()
	o.conn.mu.Lock()
	defer o.conn.mu.Unlock()
	o.write()
}

// write writes until nothing is queued. It unlocks the connection during each write. After an error it closes the socket, so
// that the reader ends the connection, and isWriting stays set.
func (o *output) write() {
	c := o.conn
	if c.served > 0 && len(c.streams) > 0 {
		// Other streams may be about to send. Their frames then go out in the same write.
		c.mu.Unlock()
		runtime.Gosched()
		c.mu.Lock()
	}
	for o.queue != nil {
		taken := o.queue
		o.queue, o.controls = nil, 0
		o.schedule()
		c.mu.Unlock()
		err := o.writeBatch(taken)
		c.mu.Lock()
		if err != nil {
			return
		}
	}
	o.isWriting = false
	c.closeIfFinished()
}

// writeBatch gives the client at least StreamTimeout for a batch. It moves the deadline only in steps, because that costs time.
func (o *output) writeBatch(b *batch) error {
	defer b.release()
	socket, timeout := o.conn.socket, o.conn.config.StreamTimeout
	if time.Until(o.deadline) < timeout {
		o.deadline = time.Now().Add(timeout + timeout/8)
		_ = socket.SetWriteDeadline(o.deadline)
	}
	_, err := socket.Write(b.frames.Bytes())
	if err != nil {
		_ = transport.RawConn(socket).Close() // an alert of TLS would block, too
	}
	return err
}
