package slotstore

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
	"github.com/stead-io/stead/nodesvc/internal/store/scrub"
)

// database is the Pebble database of a store. It commits batches, keeps the cache equal to them, and fails for good after an error.
type database struct {
	failure *sticky.Error
	pebble  *pebble.DB
	lock    *pebble.Lock         // of the directory; nil: the store is in memory
	durably *pebble.WriteOptions // for writes that must survive a crash

	cache  *valueCache
	tables tableWriter
	probes probes
	stalls stalls
}

// write commits the batch that fill fills.
func (d *database) write(options *pebble.WriteOptions, fill func(*pebble.Batch) error) error {
	if err := d.checkUnbroken(); err != nil {
		return err
	}
	batch := d.pebble.NewBatch()
	err := fill(batch)
	if err == nil && batch.Empty() {
		return batch.Close()
	}
	return d.commit(batch, options, err)
}

// commit writes a batch, unless filling it has failed with err, and closes it. Pebble only logs some failures, see
// sticky.PebbleLogger, so commit checks for one before it reports success.
func (d *database) commit(batch *pebble.Batch, options *pebble.WriteOptions, err error) error {
	d.probes.noteWrite() // so that a probe hangs if this write does
	defer d.probes.noteWrite()
	if err == nil {
		err = d.cache.commit(batch, func() error {
			if d.tables.sizeMin > 0 && batch.Len() >= d.tables.sizeMin {
				return d.commitLarge(batch)
			}
			return batch.Commit(options)
		})
	}
	err = errors.Join(err, batch.Close())
	if err != nil {
		return d.fail("write", err)
	}
	return d.checkUnbroken()
}

// sync makes all writes durable. Pebble writes its log in order, so syncing one more record does that.
func (d *database) sync() (err error) {
	defer d.recoverPanic(&err)
	if err := d.failure.Err(); err != nil || !d.durably.Sync {
		return err // not by Pebble: after a failure its calls may block
	}
	if err := d.pebble.LogData(nil, pebble.Sync); err != nil {
		return d.fail("sync", err)
	}
	return d.failure.Err()
}

// checkUnbroken returns the store's failure as the error of a write, also if a check or a compaction has found it. Any other error would
// count as the result of the record, which the other replicas have applied.
func (d *database) checkUnbroken() error {
	if err := d.failure.Err(); err != nil {
		return d.fail("write", err)
	}
	return nil
}

// fail records a failure, and returns an error that wraps replication.ErrBroken.
func (d *database) fail(doing string, err error) error {
	if !errors.Is(err, replication.ErrBroken) {
		err = fmt.Errorf("cannot %s: %w: %w", doing, err, replication.ErrBroken)
	}
	if first := d.failure.Err(); errors.Is(first, sticky.ErrDamaged) && !errors.Is(err, sticky.ErrDamaged) {
		err = fmt.Errorf("%w: %w", err, first) // Pebble has reported the cause
	}
	d.failure.Set(err)
	return err
}

// failRead fails the store because it cannot read, which may be due to damage.
func (d *database) failRead(err error) error { return d.fail("read", scrub.ReadError(err)) }

// recoverPanic fails the store after a panic. Pebble reports some failed writes by a panic, which http.Server would recover from and
// continue to serve.
func (d *database) recoverPanic(err *error) {
	if cause := recover(); cause != nil {
		*err = d.fail("use store", fmt.Errorf("%v", cause))
	}
}

func (d *database) close() error {
	err := sticky.ClosePebble(d.pebble)
	if d.lock != nil {
		err = errors.Join(err, d.lock.Close())
	}
	if err != nil {
		return fmt.Errorf("cannot close store: %w", err)
	}
	return nil
}
