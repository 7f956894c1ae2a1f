package slotlog

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/store/scrub"
)

// spoolPause is the time between two looks at the temporary files that a purge waits for.
const spoolPause = 50 * time.Millisecond

// Purger is a Store that can get rid of records for good. Both stores of this package are.
type Purger interface {
	// Cut durably removes the records that were trimmed, and the pieces that a crash has left. Unless meta is nil, it also sets that, and
	// removes the records up to meta.Base, which is in the log: unlike Trim, it may leave none. It queues a write, as Truncate does.
	Cut(slot api.Slot, meta *Meta, done func(error))
	// Purge returns when no file has a record of the slot that was removed before the call, and all spools of that time are closed.
	// Concurrent calls share their work.
	Purge(ctx context.Context, slot api.Slot) error
}

func (q *writeQueue) Cut(slot api.Slot, meta *Meta, done func(error)) {
	q.enqueue(&write{slot: slot}, func(index *logIndex, w *write) error {
		w.from, w.to = index.last+1, math.MaxUint64
		return nil
	})
	q.enqueue(&write{slot: slot, meta: meta, done: done}, func(index *logIndex, w *write) error {
		if meta != nil && (meta.Base > index.last || meta.Base < index.base) {
			return fmt.Errorf("cannot cut slot %d after record %d: its log ends at %d: %w", slot, meta.Base, index.last, ErrOutOfOrder)
		}
		if meta != nil && meta.Base >= index.first {
			index.trim(meta.Base + 1)
		}
		w.from, w.to = 1, index.first
		index.setRemoved()
		return nil
	})
}

func (memoryStore) Purge(context.Context, api.Slot) error { return nil }

func (d *diskStore) Purge(ctx context.Context, slot api.Slot) (err error) {
	spools, err := d.fs.List(d.join(spoolDir))
	if err == nil {
		err = d.disk.purge(ctx, slot)
	}
	if err == nil {
		err = d.awaitSpools(ctx, spools)
	}
	if err != nil {
		return fmt.Errorf("cannot purge the log: %w", err)
	}
	return nil
}

// purge takes the keys of pieces for the ends of the span: readers ignore those, also in earlier versions.
func (d *disk) purge(ctx context.Context, slot api.Slot) (err error) {
	defer d.recoverPanic(&err)
	if err := d.blobs.Sweep(ctx, d.sweep); err != nil {
		return err
	}
	return d.purger.Purge(ctx, d.files, scrub.Span{Before: pieceKey(slot, 0, 0), After: pieceKey(slot, math.MaxUint64, 0)})
}

// awaitSpools waits until the spools with these names are gone. No name is used twice.
func (d *stateDir) awaitSpools(ctx context.Context, names []string) error {
	for len(names) > 0 {
		present, err := d.fs.List(d.join(spoolDir))
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(names, func(name string) bool { return slices.Contains(present, name) }) {
			return d.sync(d.join(spoolDir))
		}
		select {
		case <-time.After(spoolPause):
		case <-ctx.Done():
			return errors.Join(errors.New("a copy or backup still has a temporary file"), ctx.Err())
		}
	}
	return nil
}
