package upstream

import (
	"errors"
	"io"
	"sync/atomic"
)

// Limits on how much of a body is buffered, in bytes.
const (
	// ReplayMax is how much of a body is buffered so that it can be sent again, to another node.
	// Limit (requests): the part of a body that a proxy keeps, so that it can send the request again.
	ReplayMax = 1 << 20
	// ShortBodyMax is the longest body that is read completely before its request is sent.
	ShortBodyMax = 64 << 10

	bufferMin     = 1 << 10
	bufferKeepMax = ShortBodyMax // capacity that is kept for the next request
	bufferAllRead = 16 << 10     // read at a time by BufferAll
	readMin       = 32 << 10     // space for one read of a long body
	streamBuffer  = 32 << 10     // for a body that is no longer buffered
)

var (
	// ErrBodyTooLarge means that a body is longer than its limit.
	ErrBodyTooLarge = errors.New("the body is larger than the limit")
	// ErrBudgetExceeded means that a body has to be buffered completely, and other bodies take all the memory for that.
	ErrBudgetExceeded = errors.New("too many long bodies are buffered")
)

// TrailerSource is a body's source that may have trailers: complete lines, to be sent unchanged.
type TrailerSource interface{ Trailers() []byte }

// Body is the body of a request. It is read once from the client, and its first ReplayMax bytes are buffered.
type Body struct {
	// Length in bytes, or wire.Chunked.
	Length int64

	source   io.Reader
	limit    int64
	total    int64   // bytes read from the source
	trailers []byte  // lines
	buffered []byte  // the bytes read so far; after spilled, only space to read into
	budget   *Budget // for more than ShortBodyMax; nil: unlimited
	reserved int     // bytes of the budget
	spilled  bool    // the body was too long to be buffered
	atEOF    bool    // the source was read to its end
	err      error   // why reading the source failed

	lost     atomic.Bool // spilled or failed; unlike those, it may be read while an upload reads the source
	unwanted atomic.Bool // the rest of the body is not needed, so that errors of the source do not matter
}

// Reset reuses the body for another request. The source must return io.EOF at the end of the body; a body of more than
// limit bytes fails with ErrBodyTooLarge.
func (b *Body) Reset(source io.Reader, length, limit int64) {
	b.releaseBudget()
	buffer := b.buffered[:0]
	if cap(buffer) > bufferKeepMax {
		freeBuffer(buffer)
		buffer = nil
	}
	*b = Body{Length: length, source: source, limit: limit, buffered: buffer}
	if source == nil || length == 0 {
		b.atEOF = true
	}
}

// SetBudget makes the body reserve what it buffers beyond ShortBodyMax. A body that exceeds the budget is forwarded without being
// buffered, and cannot be sent again. Call it after Reset.
func (b *Body) SetBudget(budget *Budget) { b.budget = budget }

func (b *Body) releaseBudget() {
	if b.reserved > 0 {
		b.budget.Release(b.reserved)
		b.reserved = 0
	}
}

// BufferShort reads the whole body if its announced length is at most ShortBodyMax, and otherwise does nothing.
func (b *Body) BufferShort() error {
	if b.Length < 0 || b.Length > ShortBodyMax {
		return nil
	}
	for !b.atEOF {
		if _, err := b.readMore(int(b.Length - b.total)); err != nil {
			return err
		}
	}
	return nil
}

// BufferAll reads the whole body, whatever its announced length, and returns it; the bytes are valid until Reset. It
// fails with ErrBodyTooLarge if the body is longer than limit bytes, which must be less than ReplayMax, and with
// ErrBudgetExceeded if the budget does not allow it.
func (b *Body) BufferAll(limit int) ([]byte, error) {
	for !b.atEOF {
		// One byte past the limit shows that the body is too long.
		if _, err := b.readMore(min(bufferAllRead, limit+1-len(b.buffered))); err != nil {
			return nil, err
		}
		if b.spilled {
			return nil, b.fail(ErrBudgetExceeded)
		}
		if len(b.buffered) > limit {
			return nil, b.fail(ErrBodyTooLarge)
		}
	}
	return b.buffered, nil
}

// BufferBeginning is like BufferAll, but stops after limit bytes, or earlier if the budget allows no more. The rest can still be sent.
func (b *Body) BufferBeginning(limit int) ([]byte, error) {
	for !b.atEOF && len(b.buffered) <= limit && b.grow(len(b.buffered)+readMin) {
		if _, err := b.readMore(readMin); err != nil {
			return nil, err
		}
	}
	return b.buffered, nil
}

// AtEOF reports whether the source was read to its end.
func (b *Body) AtEOF() bool { return b.atEOF }

// Replayable reports whether everything that was read is still buffered, so that it can be sent again.
func (b *Body) Replayable() bool { return !b.lost.Load() }

// Buffered returns the bytes read so far, if the body is Replayable.
func (b *Body) Buffered() []byte { return b.buffered }

// Trailers returns the trailer lines, once the body is AtEOF.
func (b *Body) Trailers() []byte { return b.trailers }

// Err is why the body could not be read: ErrBodyTooLarge, or an error of the source.
func (b *Body) Err() error { return b.err }

// readMore reads at most sizeMax more bytes and returns them; they are valid until the next call. At the end of the body it
// returns none, and no error.
func (b *Body) readMore(sizeMax int) ([]byte, error) {
	buffer := b.readBuffer(sizeMax)
	n, err := b.source.Read(buffer)
	if b.total += int64(n); b.total > b.limit {
		return nil, b.fail(ErrBodyTooLarge)
	}
	if !b.spilled {
		b.buffered = b.buffered[:len(b.buffered)+n]
	}
	switch {
	case b.total == b.Length:
		b.atEOF = true
	case err == io.EOF && b.Length >= 0:
		return nil, b.fail(io.ErrUnexpectedEOF)
	case err == io.EOF:
		b.atEOF = true
		if source, ok := b.source.(TrailerSource); ok {
			b.trailers = source.Trailers()
		}
	case err != nil:
		return nil, b.fail(err)
	}
	return buffer[:n], nil
}

// readBuffer returns the space to read into: after the buffered bytes or, if the body has spilled, over them.
// The buffer grows only for readMin bytes, so a client that sends little takes little of the budget.
func (b *Body) readBuffer(sizeMax int) []byte {
	if b.Length >= 0 {
		sizeMax = int(min(int64(sizeMax), b.Length-b.total))
	}
	needed := len(b.buffered) + sizeMax
	if b.Length < 0 || b.Length > ShortBodyMax {
		needed = len(b.buffered) + min(sizeMax, readMin)
	}
	if !b.spilled && (needed > ReplayMax || !b.grow(needed)) {
		b.stopBuffering()
	}
	if b.spilled {
		return b.buffered[:min(sizeMax, cap(b.buffered))]
	}
	return b.buffered[len(b.buffered):min(len(b.buffered)+sizeMax, cap(b.buffered))]
}

// grow makes the buffer's capacity at least size bytes, or returns false if the budget does not allow it.
func (b *Body) grow(size int) bool {
	if size <= cap(b.buffered) {
		return true
	}
	capacity := min(max(size, 2*cap(b.buffered), bufferMin), ShortBodyMax)
	if size > ShortBodyMax {
		capacity = capacityFor(size)
	}
	if capacity > ShortBodyMax && b.budget != nil {
		if !b.budget.Reserve(capacity - b.reserved) {
			return false
		}
		b.reserved = capacity
	}
	smaller := b.buffered
	b.buffered = append(newBuffer(capacity), smaller...)
	freeBuffer(smaller)
	return true
}

// stopBuffering drops what was buffered and keeps only a buffer to read into.
func (b *Body) stopBuffering() {
	b.spilled = true
	b.lost.Store(true)
	if cap(b.buffered) > bufferKeepMax || cap(b.buffered) < streamBuffer {
		freeBuffer(b.buffered)
		b.buffered = make([]byte, 0, streamBuffer)
	}
	b.releaseBudget()
}

// fail records why the body could not be read, unless its rest is not needed anyway.
func (b *Body) fail(err error) error {
	if !b.unwanted.Load() {
		b.err = err
	}
	b.lost.Store(true)
	return err
}
