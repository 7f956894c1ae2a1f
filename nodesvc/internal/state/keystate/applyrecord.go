package keystate

import (
	"errors"
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// applyRecord applies a record of any kind, and tells the hooks and the totals what it has changed.
func (s *Store) applyRecord(slot api.Slot, seq ownership.Seq, raw []byte) error {
	r, err := readRecord(raw)
	if err != nil {
		return s.Fail(fmt.Sprintf("apply record %d of slot %d", seq, slot), err)
	}
	if s.isScratch {
		if err := s.rebase(slot, &r); err != nil {
			return err
		}
	}
	switch r.kind {
	case valueSet, valueAppended, valueDeleted:
		return s.applyValue(slot, seq, r)
	case filesCommitted:
		return s.hooks.noteDeletion(slot, r, s.applyCommit(slot, seq, r))
	case imageStaged:
		return s.applyStaged(slot, seq, r)
	case keyReplaced:
		return s.hooks.noteDeletion(slot, r, s.applyReplacement(slot, seq, r))
	}
	a := s.newApplier(slot, seq, r)
	if err := a.apply(); err != nil {
		return err
	}
	if a.hasChanged {
		s.hooks.changed(a.name, a.numbers)
	}
	return nil
}

// skip counts a stale record as applied.
func (s *Store) skip(slot api.Slot, seq ownership.Seq) error {
	if s.isScratch {
		return s.Fail("replay a record", errUnfit)
	}
	return errors.Join(ErrStale, s.Update(slot, seq, func(slotstore.Batch) error { return nil }))
}
