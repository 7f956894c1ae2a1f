package sqlite

import (
	"maps"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// slot returns a slot, which it adds if need be. The Replicator is locked.
func (r *Replicator) slot(number api.Slot) *slotFiles {
	s := r.slots[number]
	if s == nil {
		s = &slotFiles{replicator: r, number: number, isOutdated: true}
		r.slots[number] = s
	}
	return s
}

// useKey returns a key, which stays in memory until its method release is called.
func (r *Replicator) useKey(slot api.Slot, key []byte) *keyFiles {
	r.mu.Lock()
	defer r.mu.Unlock()
	k := r.slot(slot).key(key)
	k.users++
	return k
}

// keysInMemory returns the keys of all slots that are in memory now.
func (r *Replicator) keysInMemory() (keys []*keyFiles) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.slots {
		keys = slices.AppendSeq(keys, maps.Values(s.keys))
	}
	return keys
}

// applied is called after a record has changed a database of this node, see keystate.Store.OnApply.
func (r *Replicator) applied(name keystate.Name, numbers []uint32) {
	if name.IsInDirectory() {
		return
	}
	if name.Key == nil {
		r.ledger.ForgetVersions(name.Slot)
	}
	isLarge, isLargeChange := r.weigh(name, numbers)
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.slot(name.Slot)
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
func (r *Replicator) modeApplied(name keystate.Name) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.slot(name.Slot)
	if k := s.keys[string(name.Key)]; k == nil {
		s.isOutdated = true
	} else if !k.add(name.File).isSending {
		k.invalidate(errUndone())
	}
}
