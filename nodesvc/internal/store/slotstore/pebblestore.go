package slotstore

import (
	"errors"
	"log/slog"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
	"github.com/stead-io/stead/nodesvc/internal/store/reclaim"
	"github.com/stead-io/stead/nodesvc/internal/store/scrub"
)

// pebbleStore implements Store.
type pebbleStore struct {
	*sticky.Error
	format Format
	db     database
	files  *scrub.Database // nil: the store is in memory

	blobs        *blobs // may be nil
	restoreBatch int    // bytes
	reclaimer    *reclaim.Reclaimer
	purger       *scrub.Purger
	deletions    deletions
	isScratch    bool

	// For damaged files of package blob, see blobmend.go.
	newMender      NewMender // nil: the store has no such files, or a damaged one costs its slot
	logger         *slog.Logger
	areBlobsMended bool
	losses         sync.Map // api.Slot → loss
}

func (s *pebbleStore) Update(slot api.Slot, seq ownership.Seq, change func(Batch) error) (err error) {
	defer s.db.recoverPanic(&err)
	return s.writeSlot(slot, pebble.NoSync, func(b *pebbleBatch) error {
		b.seq = seq
		h, err := s.header(slot)
		if err != nil {
			return err
		}
		b.header, b.local = h.user, h.local
		if err := change(b); err != nil {
			return err
		}
		h.applied = seq
		return b.batch.Set(headerKey(slot), h.append(nil), nil)
	})
}

func (s *pebbleStore) Applied(slot api.Slot) (seq ownership.Seq, err error) {
	defer s.db.recoverPanic(&err)
	h, err := s.header(slot)
	return h.applied, err
}

func (s *pebbleStore) Drop(slot api.Slot) (err error) {
	defer s.db.recoverPanic(&err)
	defer s.reclaimer.Deleted()
	return s.writeSlot(slot, s.db.durably, (*pebbleBatch).deleteAll)
}

func (s *pebbleStore) Reclaim() { s.reclaimer.Deleted() }

func (s *pebbleStore) Sync() error { return s.db.sync() }

// writeSlot is database.write for a batch that may delete values of a slot.
func (s *pebbleStore) writeSlot(slot api.Slot, options *pebble.WriteOptions, fill func(*pebbleBatch) error) error {
	if err := s.db.checkUnbroken(); err != nil {
		return err
	}
	b := &pebbleBatch{store: s, slot: slot, batch: s.db.pebble.NewBatch()}
	err := fill(b)
	err = errors.Join(err, b.err)
	switch {
	case err != nil:
		return s.db.commit(b.batch, options, err)
	case b.batch.Empty():
		return b.batch.Close()
	case b.deletes:
		return s.deletions.around(slot, b.mayPurgeLater, func() error { return s.commitSlot(b, options) })
	default:
		return s.commitSlot(b, options)
	}
}

func (s *pebbleStore) Fail(doing string, err error) error { return s.db.fail(doing, err) }

func (s *pebbleStore) Close() error {
	s.stopWork()
	if s.Err() != nil && !s.isScratch { // the process continues without a scratch store
		return nil
	}
	if probe := s.db.probes.running.Load(); probe != nil {
		<-probe.done
	}
	return s.db.close()
}

// stopWork ends what the store does in the background.
func (s *pebbleStore) stopWork() {
	s.reclaimer.Close()
	if s.blobs != nil {
		s.blobs.Close()
	}
}

func (s *pebbleStore) CloseFailed() error {
	if s.Err() == nil {
		return nil
	}
	return s.db.close()
}
