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
package keystate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/slotstore"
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
	*slotstore.Store

	// committing keeps a Directory from being opened while a commit is applied. Slots share them.
	committing [64]sync.Mutex
	// committingKeys does so for the size of one key, which should not wait for the commits of others. Keys share them.
	committingKeys [1024]sync.Mutex
	stamps         stamps
	free           freeCounts
	totals         totals
	isScratch      bool // see OpenScratch

	unreclaimed atomic.Int64 // deleted bytes, see isReclaimDue
	damaged     sync.Map     // has the slots for which IsDamaged is true

	mu              sync.RWMutex
	observers       []func(name Name, numbers []uint32)    // see OnApply
	valueObservers  []func(ValueChange)                    // see OnValue
	deleteObservers []func(api.Slot, []byte)               // see OnDelete
	damageObservers []func(api.Slot)                       // see OnDamage
	acceptObservers []func(api.Slot)                       // see OnAccept
	copyObservers   []func(api.Slot)                       // see OnRestore
	isPrepared      func(api.Slot) bool                    // see PreparedBy; nil: all slots are
	checkName       func(Name) error                       // see NamesCheckedBy; nil: any name will do
	pauseWrites     func(api.Slot, []byte) (resume func()) // see WritesPausedBy; may be nil

	verify func(context.Context, int, int, func(int) error) error // see VerifiedWith; may be nil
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
	s.mu.Lock()
	defer s.mu.Unlock()
	s.observers = append(s.observers, changed)
}

// PreparedBy sets the function that IsPrepared calls. Without it, all slots are prepared.
func (s *Store) PreparedBy(isPrepared func(api.Slot) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isPrepared = isPrepared
}

// VerifiedWith sets a function that VerifyFiles also calls, for files that are made from the store.
func (s *Store) VerifiedWith(verify func(ctx context.Context, part, parts int, pace func(bytes int) error) error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.verify = verify
}

// VerifyFiles implements nodesvc.Verifier.
func (s *Store) VerifyFiles(ctx context.Context, part, parts int, pace func(bytes int) error) error {
	s.mu.RLock()
	verify := s.verify
	s.mu.RUnlock()
	if err := s.Store.VerifyFiles(ctx, part, parts, pace); err != nil || verify == nil {
		return err
	}
	return verify(ctx, part, parts, pace)
}

// IsPrepared implements nodesvc.Preparer.
func (s *Store) IsPrepared(slot api.Slot) bool {
	s.mu.RLock()
	isPrepared := s.isPrepared
	s.mu.RUnlock()
	return isPrepared == nil || isPrepared(slot)
}

func (s *Store) changed(name Name, numbers []uint32) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, observe := range s.observers {
		observe(name, numbers)
	}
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
	r, err := readRecord(raw)
	if err != nil {
		return nil, s.Fail(fmt.Sprintf("apply record %d of slot %d", seq, slot), err)
	}
	if s.isScratch {
		if err := s.rebase(slot, &r); err != nil {
			return nil, err
		}
	}
	switch r.kind {
	case valueSet, valueAppended, valueDeleted:
		return nil, s.applyValue(slot, seq, r)
	case filesCommitted:
		return nil, s.noteDeletion(slot, r, s.applyCommit(slot, seq, r))
	case imageStaged:
		return nil, s.applyStaged(slot, seq, r)
	case keyReplaced:
		return nil, s.noteDeletion(slot, r, s.applyReplacement(slot, seq, r))
	}
	a := s.newApplier(slot, seq, r)
	if err := a.apply(); err != nil {
		return nil, err
	}
	if a.hasChanged {
		s.changed(a.name, a.numbers)
	}
	return nil, nil
}

// Restore implements nodesvc.Service.
func (s *Store) Restore(slot api.Slot, r io.Reader) error { return s.RestoreAt(slot, 0, r) }

// RestoreAt implements nodesvc.Durable.
func (s *Store) RestoreAt(slot api.Slot, seq ownership.Seq, r io.Reader) error {
	defer s.changed(Name{Slot: slot}, nil)
	defer s.totals.replacing(slot, nil)()
	defer s.free.forget(slot)
	if err := s.Store.RestoreAt(slot, seq, r); err != nil {
		return err
	}
	s.tell(&s.copyObservers, slot)
	s.damaged.Delete(slot)
	return nil
}

// Drop implements nodesvc.Service.
func (s *Store) Drop(slot api.Slot) error {
	defer s.changed(Name{Slot: slot}, nil)
	defer s.totals.replacing(slot, nil)()
	defer s.free.forget(slot)
	s.damaged.Delete(slot)
	return s.Store.Drop(slot)
}
