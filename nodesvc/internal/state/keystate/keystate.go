// Package keystate keeps the replicated state of keys behind a sidecar: the pages of their SQLite databases or of the files in their
// directories, and for each key one value, an opaque byte string. It is the nodesvc.Service that the sidecar's node replicates.
//
// The package owns the records of changes, and how pages and values are stored. It knows nothing of the files that the service has
// open, nor of requests. The invariants:
//
//   - A database changes as a whole: no reader sees a part of a change, however large it is.
//   - The files of a directory change together.
//   - A copy or deletion replaces all of a key together.
//   - A record that was made for an earlier state of its database changes nothing.
//   - Memory does not grow with the size of a database or change.
//
// A copy or a deletion changes a key's databases, files and value together, whereas ordinary records change one database at a time. So it
// stages pages under new ids, and one last record replaces the key. That record moves no page, so a crash needs no recovery.
package keystate

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// ErrStale is returned by the Update of a record that was made for an earlier state of its database. The record has changed nothing.
// It may be the repetition of one that was applied.
var ErrStale = errors.New("the record was made for an earlier state of the database")

// Name identifies a database.
type Name struct {
	Slot api.Slot
	Key  []byte // sharding key, 1 to 1024 bytes
	File string // which of the key's databases it is, at most 1024 bytes; may be empty
}

// Store keeps the state of all slots. It implements nodesvc.Durable, Viewer, Checker, Sizer, Preparer and Replayer.
type Store struct {
	slotstore.Store

	commits commitLocks
	hooks   hooks
	stamps  stamps
	free    freeCounts
	totals  totals
	damaged sync.Map // has the slots for which IsDamaged is true

	isScratch   bool         // see OpenScratch
	unreclaimed atomic.Int64 // deleted bytes, see isReclaimDue
}

// Open opens the store in a directory, and creates it if need be. With an empty dir the store is in memory.
func Open(dir string, logger *slog.Logger) (*Store, error) { return OpenWith(dir, nil, logger) }

// OpenWith is Open for a store that mends damaged pages from working files.
func OpenWith(dir string, working WorkingFiles, logger *slog.Logger) (*Store, error) {
	return open(slotstore.Config{Dir: dir, Memory: dir == "", Logger: logger, NewMender: newMender(working, logger)})
}

// restoreBatch has slots restored by tables: databases are large, and other slots are in use.
const restoreBatch = 4 << 20

func open(config slotstore.Config) (*Store, error) {
	config.Format, config.RestoreBatch = format, restoreBatch
	store, err := slotstore.Open(config)
	if err != nil {
		return nil, err
	}
	return &Store{Store: store}, nil
}

// OnApply adds a function that is called after a database has changed by a record. numbers are the pages that may have changed; nil:
// any. After RestoreAt and Drop it is called with the slot and no key: everything in the slot may have changed. The slot's next record
// waits until it returns. It may read the store.
func (s *Store) OnApply(changed func(name Name, numbers []uint32)) {
	s.hooks.mu.Lock()
	defer s.hooks.mu.Unlock()
	s.hooks.observers = append(s.hooks.observers, changed)
}

// PreparedBy sets the function that IsPrepared calls. Without it, all slots are prepared.
func (s *Store) PreparedBy(isPrepared func(api.Slot) bool) {
	s.hooks.mu.Lock()
	defer s.hooks.mu.Unlock()
	s.hooks.isPrepared = isPrepared
}

// VerifiedWith sets a function that VerifyFiles also calls, for files that are made from the store.
func (s *Store) VerifiedWith(verify func(ctx context.Context, part, parts int, pace func(bytes int) error) error) {
	s.hooks.mu.Lock()
	defer s.hooks.mu.Unlock()
	s.hooks.verify = verify
}

// VerifyFiles implements nodesvc.Verifier.
func (s *Store) VerifyFiles(ctx context.Context, part, parts int, pace func(bytes int) error) error {
	s.hooks.mu.RLock()
	verify := s.hooks.verify
	s.hooks.mu.RUnlock()
	if err := s.Store.VerifyFiles(ctx, part, parts, pace); err != nil || verify == nil {
		return err
	}
	return verify(ctx, part, parts, pace)
}

// IsPrepared implements nodesvc.Preparer.
func (s *Store) IsPrepared(slot api.Slot) bool {
	s.hooks.mu.RLock()
	isPrepared := s.hooks.isPrepared
	s.hooks.mu.RUnlock()
	return isPrepared == nil || isPrepared(slot)
}

// Apply implements nodesvc.Service.
func (s *Store) Apply(slot api.Slot, record []byte) (any, error) {
	seq, err := s.Applied(slot)
	if err != nil {
		return nil, err
	}
	return s.ApplyAt(slot, seq+1, record)
}

// ApplyAt implements nodesvc.Durable. The result is always nil, and the error may be ErrStale.
func (s *Store) ApplyAt(slot api.Slot, seq ownership.Seq, raw []byte) (any, error) {
	return nil, s.applyRecord(slot, seq, raw)
}

// Restore implements nodesvc.Service.
func (s *Store) Restore(slot api.Slot, r io.Reader) error { return s.RestoreAt(slot, 0, r) }

// RestoreAt implements nodesvc.Durable.
func (s *Store) RestoreAt(slot api.Slot, seq ownership.Seq, r io.Reader) error {
	defer s.hooks.changed(Name{Slot: slot}, nil)
	defer s.totals.replacing(slot, nil)()
	defer s.free.forget(slot)
	if err := s.Store.RestoreAt(slot, seq, r); err != nil {
		return err
	}
	s.hooks.tell(&s.hooks.copyObservers, slot)
	s.damaged.Delete(slot)
	return nil
}

// Drop implements nodesvc.Service.
func (s *Store) Drop(slot api.Slot) error {
	defer s.hooks.changed(Name{Slot: slot}, nil)
	defer s.totals.replacing(slot, nil)()
	defer s.free.forget(slot)
	s.damaged.Delete(slot)
	return s.Store.Drop(slot)
}
