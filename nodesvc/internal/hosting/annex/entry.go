package annex

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// Entry has what is not stored yet of one key's annex.
type Entry[B Buffer] struct {
	writer    *Writer[B]
	slot      api.Slot
	key, name []byte

	// The Writer's lock guards these.
	held   context.Context // nil: the entry is closed
	closed time.Time

	writing chan struct{} // has one during a write, and guards tail
	tail    *tail         // after the last write, if that has succeeded

	sync.Mutex
	Buffer    B
	batch     *batch // that is being written, or has failed
	isDeleted bool   // since it was last opened
}

// batch is data that is stored together.
type batch struct {
	id   uint64
	data []byte
	// follows is the last batch of the annex when this one was sent. Nil: it was not sent.
	follows *uint64
}

// isNew reports whether the batch is certainly not in an annex that ends with last. Another primary may have added to it since the
// attempt: the batch is then given up, because it may be stored.
func (b *batch) isNew(last uint64) bool { return b.follows == nil || *b.follows == last }

func (e *Entry[B]) isDue() bool {
	e.Lock()
	defer e.Unlock()
	return e.Buffer.IsDue(time.Now()) || e.batch != nil
}

// tryDefer defers what is new of the key if its slot calls for that and memory allows it. It reports whether it has done so.
func (e *Entry[B]) tryDefer() bool {
	w := e.writer
	hasRoom := !w.isCrowded.Load() && e.size() <= deferredMax
	if !w.IsOn() || !hasRoom {
		return false
	}
	return w.deferrals.add(e.slot, e.key)
}

func (e *Entry[B]) observe() {
	e.Lock()
	defer e.Unlock()
	e.Buffer.Observe(time.Now())
}

func (e *Entry[B]) size() int {
	e.Lock()
	defer e.Unlock()
	if e.batch != nil {
		return e.Buffer.Size() + len(e.batch.data)
	}
	return e.Buffer.Size()
}

func (e *Entry[B]) discard() {
	e.Lock()
	defer e.Unlock()
	e.batch = nil
	e.Buffer.Clear()
	e.isDeleted = true
}

// Close writes what is new, or defers it. If that fails, the Writer tries again for as long as the node serves the key.
func (e *Entry[B]) Close() {
	w := e.writer
	isDeferred := e.tryDefer()
	if w.IsOn() && !isDeferred {
		e.flush(e.held)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	e.held, e.closed = nil, time.Now()
}

// Delete deletes the annex, with what is not stored yet. The entry is open.
func (e *Entry[B]) Delete(ctx context.Context) error {
	e.writing <- struct{}{}
	defer func() { <-e.writing }()
	w := e.writer
	err := w.Node.UpdateAnnex(fulldisk.Freeing(ctx), e.slot, e.name, w.Store.DeleteAnnex(e.slot, e.name))
	if e.tail = nil; err == nil {
		e.discard()
	}
	return err
}

// flush writes the batch that has failed, if there is one, and then the buffer.
func (e *Entry[B]) flush(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	select {
	case e.writing <- struct{}{}:
		defer func() { <-e.writing }()
	case <-ctx.Done():
		return
	}
	e.writer.mu.Lock()
	isRestoring := e.writer.restoring[e.slot] > 0
	e.writer.mu.Unlock()
	for isRepeated := !isRestoring; isRepeated; {
		e.Lock()
		if isRepeated = e.batch != nil; !isRepeated && e.Buffer.Size() > 0 {
			e.batch = &batch{id: rand.Uint64(), data: e.Buffer.Data()}
			e.Buffer.Clear()
		}
		b := e.batch
		if e.Unlock(); b == nil || e.write(ctx, b) != nil {
			return
		}
	}
}

// write stores a batch, unless an earlier attempt may have. The node locks the annex until the outcome of that attempt is known.
func (e *Entry[B]) write(ctx context.Context, b *batch) error {
	known, before := e.tail, b.follows
	err := e.writer.Node.UpdateAnnex(ctx, e.slot, e.name, func(yield func([]byte, error) bool) {
		record, err := e.recordOf(b, known)
		if record != nil || err != nil {
			yield(record, err)
		}
	})
	e.Lock()
	defer e.Unlock()
	if err == nil {
		e.batch = nil
		return nil
	}
	if problem, isProblem := errors.AsType[*api.Problem](err); isProblem && problem.Retryable() { // nothing was appended
		b.follows = before
	}
	e.tail = nil
	return err
}

// recordOf returns the record that adds a batch, or nil, and sets the tail that results. It reads the annex only if it has to.
func (e *Entry[B]) recordOf(b *batch, known *tail) ([]byte, error) {
	w := e.writer
	isFull := func(t tail) bool {
		return t.frames >= max(framesMax, t.size/foldCost) || t.size+len(b.data) > w.SizeMax
	}
	var stored content
	if known != nil && !isFull(*known) {
		stored.tail = *known
	} else {
		var err error
		if stored, err = load(w.Store, e.slot, e.name); err != nil {
			return nil, err
		}
	}
	e.Lock()
	isNew := b.isNew(stored.last) && e.batch == b
	if isNew {
		b.follows = new(stored.last)
	}
	if e.Unlock(); !isNew {
		return nil, nil
	}
	if !isFull(stored.tail) {
		e.tail = &tail{last: b.id, frames: stored.frames + 1, size: stored.size + len(b.data)}
		return keystate.AppendRecord(e.name, appendFrame(nil, b.id, b.data)), nil
	}
	data := w.Fold(append(stored.data, b.data...))
	e.tail = &tail{last: b.id, frames: 1, size: len(data)}
	return keystate.ValueRecord(e.name, appendFrame(nil, b.id, data)), nil
}
