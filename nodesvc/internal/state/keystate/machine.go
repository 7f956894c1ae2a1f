package keystate

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// machine is the state machine of a store: it applies records, and tells the hooks and the totals what they have changed.
type machine struct {
	store   slotstore.Store
	commits *commitLocks
	hooks   *hooks
	totals  *totals

	isScratch   bool         // see OpenScratch
	unreclaimed atomic.Int64 // deleted bytes, see isReclaimDue
}

// apply applies a record of any kind.
func (m *machine) apply(slot api.Slot, seq ownership.Seq, raw []byte) error {
	r, err := readRecord(raw)
	if err != nil {
		return m.store.Fail(fmt.Sprintf("apply record %d of slot %d", seq, slot), err)
	}
	if m.isScratch {
		if err := m.rebase(slot, &r); err != nil {
			return err
		}
	}
	switch r.kind {
	case valueSet, valueAppended, valueDeleted:
		return m.applyValue(slot, seq, r)
	case filesCommitted:
		return m.hooks.noteDeletion(slot, r, m.applyCommit(slot, seq, r))
	case imageStaged:
		return m.applyStaged(slot, seq, r)
	case keyReplaced:
		return m.hooks.noteDeletion(slot, r, m.applyReplacement(slot, seq, r))
	}
	a := m.newApplier(slot, seq, r)
	if err := a.apply(); err != nil {
		return err
	}
	if a.hasChanged {
		m.hooks.changed(a.name, a.numbers)
	}
	return nil
}

// skip counts a stale record as applied.
func (m *machine) skip(slot api.Slot, seq ownership.Seq) error {
	if m.isScratch {
		return m.store.Fail("replay a record", errUnfit)
	}
	return errors.Join(ErrStale, m.store.Update(slot, seq, func(slotstore.Batch) error { return nil }))
}
