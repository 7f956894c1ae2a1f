package transfer

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"sync"
)

// errStopped ends the state's WriteTo after Close.
var errStopped = errors.New("the sender was closed")

// Sender sends one state, over one or more connections.
type Sender struct {
	limiter *RateLimiter
	chunks  chan *chunk // from the goroutine that calls the state's WriteTo
	stop    chan struct{}
	ended   chan struct{} // closed when that goroutine has ended
	failed  error         // why it has failed; written before ended is closed
	once    sync.Once

	// Send uses these.
	window   []*chunk // chunks that are not acknowledged
	sent     int      // how many of them were sent on the present connection
	next     uint64   // position of the chunk after the window
	complete bool     // the last chunk is, or was, in the window

	mu       sync.Mutex
	acked    Progress
	advanced chan struct{} // holds one after acked has advanced
}

// NewSender returns a Sender, and starts to read the state, one chunk ahead. The caller must call Close, which does not close the
// state.
func NewSender(state io.WriterTo, limiter *RateLimiter) *Sender {
	s := &Sender{
		limiter: limiter, chunks: make(chan *chunk), stop: make(chan struct{}), ended: make(chan struct{}),
		advanced: make(chan struct{}, 1),
	}
	go s.readState(state)
	return s
}

func (s *Sender) readState(state io.WriterTo) {
	defer close(s.ended)
	w := &chunkWriter{sender: s}
	if _, err := state.WriteTo(w); err != nil {
		s.failed = fmt.Errorf("cannot read the state: %w", err)
		return
	}
	s.failed = w.finish()
}

// Send sends the part of the state that the receiver does not have, frame by frame, by calling send. It returns nil when the
// receiver has acknowledged everything. It waits for acknowledgements without a time limit: if the connection is lost, the caller
// must cancel ctx.
//
// After an error of ctx or send, Send may be called again. It also returns an error if it cannot read the state, or ErrStartOver.
// After those the sender cannot be used any more. Calls must not overlap.
func (s *Sender) Send(ctx context.Context, from Progress, send func(context.Context, []byte) error) error {
	if err := s.resume(from); err != nil {
		return err
	}
	for {
		if s.dropAcked() {
			return nil
		}
		if s.sent < len(s.window) {
			if err := s.sendChunk(ctx, s.window[s.sent], send); err != nil {
				return err
			}
			s.sent++
			continue
		}
		if err := s.awaitAck(ctx); err != nil {
			return err
		}
	}
}

// Acked is called when the receiver has acknowledged progress. It does not block.
func (s *Sender) Acked(progress Progress) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if progress.Cursor < s.acked.Cursor || s.acked.Done {
		return
	}
	s.acked = progress
	select {
	case s.advanced <- struct{}{}:
	default:
	}
}

// Close stops the sender, and returns after the state's WriteTo has returned.
func (s *Sender) Close() {
	s.once.Do(func() { close(s.stop) })
	<-s.ended
}

// resume continues where the receiver is. It may have received chunks whose acknowledgements were lost.
func (s *Sender) resume(from Progress) error {
	s.mu.Lock()
	s.acked = from
	s.mu.Unlock()
	s.sent = len(s.window)
	done := s.dropAcked()
	s.sent = 0
	first := s.next
	if len(s.window) > 0 {
		first = s.window[0].cursor
	}
	if from.Cursor != first || from.Done != done {
		return fmt.Errorf("cannot continue at byte %d: %w", from.Cursor, ErrStartOver)
	}
	return nil
}

// dropAcked frees the chunks that were acknowledged. It reports whether all are.
func (s *Sender) dropAcked() bool {
	s.mu.Lock()
	acked := s.acked
	s.mu.Unlock()
	for s.sent > 0 && s.window[0].end() <= acked.Cursor && (!s.window[0].last || acked.Done) {
		s.window = s.window[1:]
		s.sent--
	}
	return s.complete && len(s.window) == 0
}

func (s *Sender) sendChunk(ctx context.Context, c *chunk, send func(context.Context, []byte) error) error {
	return c.frames(func(body []byte) error {
		if err := s.limiter.Wait(ctx, len(body)); err != nil {
			return err
		}
		return send(ctx, body)
	})
}

// awaitAck waits for an acknowledgement, or for another chunk unless the window is full.
func (s *Sender) awaitAck(ctx context.Context) error {
	chunks, ended := s.chunks, s.ended
	if s.complete {
		chunks, ended = nil, nil
	}
	if len(s.window) == windowMax {
		chunks = nil
	}
	select {
	case c := <-chunks:
		s.window = append(s.window, c)
		s.next, s.complete = c.end(), c.last
		return nil
	case <-s.advanced:
		return nil
	case <-ended:
		return s.failed
	case <-ctx.Done():
		return ctx.Err()
	}
}

// chunkWriter splits what a state writes into chunks.
type chunkWriter struct {
	sender *Sender
	cursor uint64
	sum    uint32
	data   []byte
}

// Write blocks until the sender has received the chunks that are full.
func (c *chunkWriter) Write(p []byte) (written int, err error) {
	for written < len(p) {
		if c.data == nil {
			c.data = make([]byte, 0, ChunkSize)
		}
		n := min(len(p)-written, ChunkSize-len(c.data))
		c.data = append(c.data, p[written:written+n]...)
		written += n
		if len(c.data) == ChunkSize {
			if err := c.emit(false); err != nil {
				return written, err
			}
		}
	}
	return written, nil
}

func (c *chunkWriter) finish() error { return c.emit(true) }

func (c *chunkWriter) emit(last bool) error {
	c.sum = crc32.Update(c.sum, castagnoli, c.data)
	full := &chunk{cursor: c.cursor, sum: c.sum, last: last, data: c.data}
	select {
	case c.sender.chunks <- full:
		c.cursor, c.data = full.end(), nil
		return nil
	case <-c.sender.stop:
		return errStopped
	}
}
