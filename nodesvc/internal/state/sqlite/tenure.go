package sqlite

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/ledger"
)

// The service's directory has the databases of all slots that this node serves, and if possible no others. So the service can go through
// the directory, and the first request after a move rarely waits.

const (
	// placeInterval is the time between two looks at which slots the node serves.
	placeInterval = time.Second
	// removeDelay is how long the node must not have served a slot, and the service not have written a file, before it is removed.
	removeDelay = 5 * time.Second
	// removeDelayMax is the longest time between two attempts to remove a file that the service keeps open.
	removeDelayMax = 20 * time.Second
	// returnWait is how long after a restart the files of a slot stay, for as long as the node holds a replica of it. Slots usually
	// return to the node that had them.
	returnWait = time.Minute
)

// tenure says whether the files of a slot belong in the service's directory. The Replicator's lock guards it.
type tenure struct {
	phase    slotPhase
	removeAt time.Time // in phaseLeft
	attempts int       // to remove them
}

type slotPhase uint8

const (
	phaseExpected slotPhase = iota // the last process may have served it, and it has not returned yet
	phaseAbsent                    // another node serves it, and none of its files is here
	phaseLeft                      // some may be
	phaseArrived                   // this node serves it
	phasePlaced                    // and all of its files are here
)

// hasFiles says that a slot that is not served has files to remove.
func (t *tenure) hasFiles() {
	if t.phase == phaseAbsent {
		*t = tenure{phase: phaseLeft, removeAt: time.Now().Add(removeDelay)}
	}
}

// AwaitPlaced returns when the files of all slots that the node serves are in place, or ctx has ended.
func (r *Replicator) AwaitPlaced(ctx context.Context) error {
	done := make(chan struct{})
	select {
	case r.placeNow <- done:
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// runPlacing follows the slots that the node serves, until Close.
func (r *Replicator) runPlacing() {
	tick := pace.NewTicker(placeInterval)
	defer tick.Stop()
	for {
		select {
		case <-r.ctx.Done():
			return
		case done := <-r.placeNow:
			r.followSlots()
			close(done)
		case <-tick.C:
			r.followSlots()
		}
	}
}

// followSlots acts on the slots that the node has begun or stopped to serve.
func (r *Replicator) followSlots() {
	view := r.node.View()
	if view == nil {
		return
	}
	if r.noteEarly(); r.ringKnownAt.IsZero() {
		r.ringKnownAt = time.Now()
	}
	served := make([]bool, view.Table.Bits.Slots())
	for _, slot := range r.node.Slots() {
		served[slot.Slot] = true
	}
	var arrived, left []*slotFiles
	r.mu.Lock()
	for number, isServed := range served {
		s := r.slot(api.Slot(number))
		if r.advanceTenure(s, isServed); s.tenure.phase == phaseArrived {
			arrived = append(arrived, s)
		} else if s.tenure.phase == phaseLeft && time.Now().After(s.tenure.removeAt) {
			left = append(left, s)
		}
	}
	r.mu.Unlock()
	for _, s := range arrived {
		s.place()
	}
	for _, s := range left {
		s.remove()
	}
}

// advanceTenure changes the phase of a slot. The Replicator is locked.
func (r *Replicator) advanceTenure(s *slotFiles, isServed bool) {
	t, waited := &s.tenure, time.Since(r.ringKnownAt)
	switch {
	case isServed:
		t.phase = max(t.phase, phaseArrived)
	case t.phase >= phaseArrived:
		*t = tenure{phase: phaseLeft, removeAt: time.Now().Add(removeDelay)}
		s.isOutdated = true
	case t.phase == phaseExpected && (waited > returnWait || waited > removeDelay && !s.preparation.hasReplica):
		*t = tenure{phase: phaseLeft}
	}
}

// place puts all databases of a slot in place. It opens only those that are not as the ledger says, or have changed in the store.
func (s *slotFiles) place() {
	r := s.replicator
	r.mu.Lock()
	s.tenure.phase = phasePlaced
	keys := slices.Collect(maps.Keys(s.keys))
	s.currentState()
	r.mu.Unlock()
	outdated, example, err := s.outdatedKeys()
	if example != nil {
		r.mu.Lock()
		s.watchHandover(example)
		r.mu.Unlock()
	}
	for _, key := range append(keys, outdated...) {
		if err == nil {
			err = s.placeKey([]byte(key))
		}
	}
	if err == nil {
		r.audits.Discover(s.number)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		s.tenure.phase = phaseArrived
	}
}

// outdatedKeys returns the keys of the slot whose files are not what the store has, and any key that has a database.
func (s *slotFiles) outdatedKeys() (outdated []string, example []byte, err error) {
	r := s.replicator
	current := map[string]int{} // databases of each key
	for info, err := range r.config.Store.Infos(s.number) {
		if err != nil {
			return nil, nil, err
		}
		if e, isKnown := r.ledger.Get(info.Name); isKnown && e.Version == info.Version && !e.IsUnseen {
			current[string(info.Key)]++
		} else {
			outdated = append(outdated, string(info.Key))
		}
		example = info.Key
	}
	for _, key := range r.ledger.Keys(s.number) {
		if len(r.ledger.OfKey(s.number, []byte(key))) != current[key] {
			outdated = append(outdated, key)
		}
	}
	slices.Sort(outdated)
	return slices.Compact(outdated), example, nil
}

// placeKey puts the databases of a key in place, and closes them again. It returns an error if the node does not serve the key.
func (s *slotFiles) placeKey(key []byte) error {
	r := s.replicator
	if r.config.Pattern.Check(s.number, key, "x") != nil || r.ctx.Err() != nil {
		return r.ctx.Err() // requests for such a key are refused
	}
	k := r.useKey(s.number, key)
	defer k.release()
	return r.node.HoldSlot(r.ctx, key, func(held context.Context) {
		k.turn.take()
		defer k.turn.end()
		if k.currentPhase() != keyUnplaced {
			return
		}
		if _, err := k.serve(r.Lasting(held), backgroundWait); err == nil && k.currentPhase() == keyPlaced {
			k.rest()
		}
	})
}

// remove removes the files of a slot that another node serves, except those that the service uses. For these it tries again later.
func (s *slotFiles) remove() {
	r := s.replicator
	r.mu.Lock()
	if s.tenure.phase != phaseLeft {
		r.mu.Unlock()
		return
	}
	s.tenure.phase = phaseAbsent
	keys := slices.Collect(maps.Keys(s.keys))
	r.mu.Unlock()
	keys = append(keys, r.ledger.Keys(s.number)...)
	slices.Sort(keys)
	isDone := true
	for _, key := range slices.Compact(keys) {
		if r.ctx.Err() != nil {
			return
		}
		k := r.useKey(s.number, []byte(key))
		wasFree := k.ifFree(func() { isDone = k.remove() && isDone })
		isDone = isDone && wasFree
		k.release()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if t := &s.tenure; !isDone && t.phase <= phaseLeft {
		t.phase, t.removeAt = phaseLeft, time.Now().Add(min(placeInterval<<min(t.attempts, 8), removeDelayMax))
		t.attempts++
	}
}

// remove removes the files of a key that another node serves, and reports whether none is left. The caller has the turn.
func (k *keyFiles) remove() (isDone bool) {
	r := k.replicator
	if k.slot.isServed() {
		return true
	}
	if r.config.Store.IsDamaged(k.slot.number) { // see lastcopy.go
		return false
	}
	entries := r.ledger.OfKey(k.slot.number, k.key)
	r.tree.Drain()
	r.mu.Lock()
	for _, e := range entries {
		k.add(e.File)
	}
	isUsed := k.change != nil || slices.ContainsFunc(entries, func(e ledger.Entry) bool { return e.IsOffered }) && time.Since(k.lastUsed) < removeDelay
	if !isUsed && k.phase != keyUnplaced {
		k.invalidate(errUndone())
	}
	r.mu.Unlock()
	if isUsed {
		return false
	}
	isDone = true
	for _, d := range k.list() {
		if _, isKnown := r.ledger.Get(d.name); isKnown {
			isDone = d.dismiss(dismissal{reason: reasonElsewhere, removes: true}) == nil && isDone
		}
	}
	k.rest()
	return isDone
}
