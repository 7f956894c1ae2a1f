package sqlite

import (
	"maps"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// roster has the slots, keys and databases that are in memory, and tells them what records have changed in the store. The Replicator's
// lock guards it.
type roster struct {
	replicator *Replicator
	slots      map[api.Slot]*slotFiles
	paths      map[string]*database // of the keys in memory
	keyless    *keyFiles            // stands for the requests without a key
	refused    map[string]refusal   // by key
	state      uint64               // the highest so far, see Visit.State
}

func newRoster(r *Replicator, started time.Time) roster {
	return roster{
		replicator: r, slots: make(map[api.Slot]*slotFiles), paths: make(map[string]*database), refused: make(map[string]refusal),
		state: uint64(started.UnixMicro()), // higher than any of an earlier process
	}
}

// slot returns a slot, which it adds if need be. The Replicator is locked.
func (ro *roster) slot(number api.Slot) *slotFiles {
	s := ro.slots[number]
	if s == nil {
		s = &slotFiles{replicator: ro.replicator, number: number, isOutdated: true}
		ro.slots[number] = s
	}
	return s
}

// use returns a key, which stays in memory until its method release is called.
func (ro *roster) use(slot api.Slot, key []byte) *keyFiles {
	r := ro.replicator
	r.mu.Lock()
	defer r.mu.Unlock()
	k := ro.slot(slot).key(key)
	k.users++
	return k
}

// keysInMemory returns the keys of all slots that are in memory now.
func (ro *roster) keysInMemory() (keys []*keyFiles) {
	r := ro.replicator
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range ro.slots {
		keys = slices.AppendSeq(keys, maps.Values(s.keys))
	}
	return keys
}

// applied is called after a record has changed a database of this node, see keystate.Store.OnApply.
func (ro *roster) applied(name keystate.Name, numbers []uint32) {
	r := ro.replicator
	if name.IsInDirectory() {
		return
	}
	if name.Key == nil {
		r.ledger.ForgetVersions(name.Slot)
	}
	isLarge, isLargeChange := ro.weigh(name, numbers)
	r.mu.Lock()
	defer r.mu.Unlock()
	s := ro.slot(name.Slot)
	if isLargeChange {
		s.preparation.changes++
	}
	if name.Key == nil {
		s.replaced()
		return
	}
	k := s.keys[string(name.Key)]
	if k == nil && isLarge {
		k = s.key(name.Key)
	}
	if k == nil {
		s.isOutdated = true
		return
	}
	k.add(name.File).applied(numbers, isLarge)
}

// modeApplied has a key placed again when a mode has arrived that was not read from its file.
func (ro *roster) modeApplied(name keystate.Name) {
	r := ro.replicator
	r.mu.Lock()
	defer r.mu.Unlock()
	s := ro.slot(name.Slot)
	if k := s.keys[string(name.Key)]; k == nil {
		s.isOutdated = true
	} else if !k.add(name.File).sender.isSending {
		k.invalidate(errUndone())
	}
}
