package transfer

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
)

// Spool is where a receiver keeps a state. Package slotlog implements it.
type Spool interface {
	io.Writer
	Reader() (io.ReadCloser, error)
	Close() error // deletes it
}

// Receiver receives one state. Its methods are not safe for concurrent use.
type Receiver struct {
	spool    Spool
	progress Progress
	sum      uint32 // of the complete chunks
	partial  []byte // what has arrived of the next chunk
	head     frame  // what the frames of that chunk have in common
	failed   error  // why the spool has failed; nil: it has not
}

// NewReceiver returns a Receiver that keeps the state in spool. Close closes the spool.
func NewReceiver(spool Spool) *Receiver { return &Receiver{spool: spool} }

// Resume is called when a new connection continues the copy. It returns where the sender must continue.
func (r *Receiver) Resume() Progress {
	r.partial = nil
	return r.progress
}

// Receive receives a frame. If the frame completes a chunk, advanced is true, and the caller acknowledges progress to the sender.
// After an error the sender must continue at Resume, or the copy fails.
func (r *Receiver) Receive(body []byte) (progress Progress, advanced bool, err error) {
	if r.failed != nil {
		return r.progress, false, r.failed
	}
	f, err := readFrame(body)
	if err == nil {
		err = r.checkOrder(f)
	}
	if err != nil {
		return r.progress, false, err
	}
	r.partial = append(r.partial, f.data...)
	if len(r.partial) < int(f.size) {
		return r.progress, false, nil
	}
	err = r.finishChunk()
	return r.progress, err == nil, err
}

// checkOrder checks that a frame is the next one of the chunk that is arriving, or the first one of the next chunk.
func (r *Receiver) checkOrder(f frame) error {
	if r.progress.Done || f.cursor != r.progress.Cursor || int(f.offset) != len(r.partial) {
		return fmt.Errorf("cannot accept byte %d of the chunk at %d: %w", f.offset, f.cursor, ErrOutOfStep)
	}
	head := f
	head.data, head.offset = nil, 0
	if len(r.partial) == 0 {
		r.head = head
		r.partial = make([]byte, 0, f.size)
		return nil
	}
	if head.size != r.head.size || head.sum != r.head.sum || head.last != r.head.last {
		return fmt.Errorf("cannot accept byte %d of the chunk at %d: %w", f.offset, f.cursor, ErrOutOfStep)
	}
	return nil
}

// finishChunk checks a complete chunk and writes it to the spool.
func (r *Receiver) finishChunk() error {
	data := r.partial
	r.partial = nil
	sum := crc32.Update(r.sum, castagnoli, data)
	if sum != r.head.sum {
		return fmt.Errorf("cannot accept the chunk at %d: %w", r.head.cursor, ErrDamaged)
	}
	if _, err := r.spool.Write(data); err != nil {
		r.failed = fmt.Errorf("cannot store the chunk at %d: %w", r.head.cursor, err)
		return r.failed
	}
	r.sum = sum
	r.progress = Progress{Cursor: r.progress.Cursor + uint64(len(data)), Done: r.head.last}
	return nil
}

// Open opens the state after all of it has arrived. size is in bytes, sum is the state's CRC-32C. The reader checks the bytes
// again: it returns ErrDamaged if the spool has changed them.
func (r *Receiver) Open() (state io.ReadCloser, size uint64, sum uint32, err error) {
	if !r.progress.Done {
		return nil, 0, 0, errors.New("cannot read the state: it is incomplete")
	}
	spool, err := r.spool.Reader()
	if err != nil {
		return nil, 0, 0, err
	}
	return &checksumReader{ReadCloser: spool, left: r.progress.Cursor, want: r.sum}, r.progress.Cursor, r.sum, nil
}

// Close deletes what has arrived.
func (r *Receiver) Close() error { return r.spool.Close() }

// checksumReader checks the length of what it reads, and its checksum.
type checksumReader struct {
	io.ReadCloser
	left uint64
	sum  uint32
	want uint32
}

func (c *checksumReader) Read(p []byte) (int, error) {
	n, err := c.ReadCloser.Read(p)
	c.sum = crc32.Update(c.sum, castagnoli, p[:n])
	if uint64(n) > c.left {
		return 0, ErrDamaged
	}
	c.left -= uint64(n)
	if errors.Is(err, io.EOF) && (c.left > 0 || c.sum != c.want) {
		return n, ErrDamaged
	}
	return n, err
}
