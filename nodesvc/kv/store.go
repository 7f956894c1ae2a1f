package kv

import (
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// errNotReplicated says that a version of Stead without replicated slots has written the store.
var errNotReplicated = errors.New("the directory holds values from before slots were replicated, which this version of Stead cannot read; " +
	"run the version that wrote it to copy the values out, and start this one with an empty --data-dir")

// store keeps the entries of all slots, and the results of writes with an Idempotency-Key. It is the Service that package nodesvc
// replicates: ApplyAt applies writes in order, while requests read.
type store struct {
	slotstore.Store
	versions *versions
	node     atomic.Pointer[node.Node] // has the ring, which hashes keys; nil until it is open

	fixedView *ring.View // the ring of a scratch store, which has no node
}

// openStore opens the store that config describes.
func openStore(config Config, logger *slog.Logger) (*store, error) {
	return newStore(slotstore.Config{Dir: config.dir(), Memory: config.Store == StoreMemory, Logger: logger})
}

func newStore(config slotstore.Config) (*store, error) {
	config.Format = format
	config.NewMender = func(slotstore.Store, api.Slot, [][]byte) (slotstore.Mender, error) { return mender{}, nil }
	slots, err := slotstore.Open(config)
	if err != nil {
		return nil, err
	}
	return &store{Store: slots, versions: newVersions()}, nil
}

// mender lets a damaged file cost only its entry.
type mender struct{}

// Recall implements slotstore.Mender. The node has no other copy of an entry.
func (mender) Recall([]byte, int) []byte { return nil }

// Lose implements slotstore.Mender. Nothing depends on an entry.
func (mender) Lose(slotstore.Batch, [][]byte) error { return nil }

// Get returns an entry, or slotstore.ErrAbsent. The caller may change it.
func (s *store) Get(at entryPlace) (entry storedEntry, err error) {
	raw, err := s.Slot(at.Slot).Get(entryKey(at))
	if err != nil {
		return entry, err
	}
	if entry, err = readEntry(raw); err != nil {
		return entry, s.Fail("read entry", err)
	}
	return entry, nil
}

// Apply implements nodesvc.Service.
func (s *store) Apply(slot api.Slot, raw []byte) (any, error) {
	seq, err := s.Applied(slot)
	if err != nil {
		return nil, err
	}
	return s.ApplyAt(slot, seq+1, raw)
}

// ApplyAt implements nodesvc.Durable. For a write, it returns a writeResult.
func (s *store) ApplyAt(slot api.Slot, seq ownership.Seq, raw []byte) (any, error) {
	if len(raw) > 0 && raw[0] == keyRecordForm {
		return nil, s.applyKeyRecord(slot, seq, raw)
	}
	r, err := readRecord(raw)
	if err != nil {
		return nil, s.Fail(fmt.Sprintf("apply record %d of slot %d", seq, slot), err)
	}
	r.at.Slot = slot
	if r.outcome == deleted {
		defer s.Reclaim()
	}
	result := writeResult{outcome: r.outcome, version: r.entry.Version}
	return result, s.Update(slot, seq, func(batch slotstore.Batch) error {
		h := readHeader(batch.Header())
		h.clock = max(h.clock, r.time)
		if err := s.expireResults(batch, slot, &h); err != nil {
			return err
		}
		if r.idempotency != "" {
			storeResult(batch, &h, r, result)
		}
		applyToEntry(batch, r)
		h.put(batch.Header())
		return nil
	})
}

// applyToEntry stores or deletes the entry of a record.
func applyToEntry(batch slotstore.Batch, r record) {
	if r.outcome == deleted {
		batch.Delete(entryKey(r.at))
	} else {
		batch.Set(entryKey(r.at), entryHead(r.entry), r.entry.Value)
	}
}
