package replication

import "github.com/stead-io/stead/api"

// With state none, a slot moves without its state, and the stores share no log. A store cannot find out which of its values another one
// has overwritten or erased. So it deletes its whole state of a slot that another store has served, and the slot is empty if it returns.
//
// The epochs are the evidence, also for a store that was down: a slot gets the next one with each new primary. A restore of the control
// plane renews all epochs, although no slot has moved. So until the store is primary in the new generation, only another primary counts.

// wasServedElsewhere reports whether a configuration shows that another store has been primary since this one wrote its records.
func (s *slot) wasServedElsewhere(next slotConfig) bool {
	meta := &s.log.meta
	if s.engine.options.Control != nil || s.log.last == 0 || len(meta.History) == 0 {
		return false
	}
	lastServed := meta.History[len(meta.History)-1].Epoch
	switch {
	case s.isOther(meta.Config.Primary): // 16ecb586 kept the state then
		return true
	case next.Epoch <= meta.AdoptedEpoch:
		return false
	case s.isOther(next.Primary):
		return true
	case next.Epoch.Generation() > lastServed.Generation():
		return false
	case next.Epoch > meta.AdoptedEpoch+1:
		return true
	}
	// A ring names only nodes. If a node keeps the slot in a new epoch, it has registered with another store than before. That is this
	// store only if it has just begun.
	isStoreReplaced := s.isSelf(meta.Config.Primary) && s.isSelf(next.Primary)
	hasJustBegun := s.wasEmptyAtStart && len(meta.History) == 1
	return isStoreReplaced && !hasJustBegun
}

// isOther reports whether a configuration's primary exists, and is not this store.
func (s *slot) isOther(primary api.Replica) bool { return primary.Node != "" && !s.isSelf(primary) }

// supersede stops serving the slot, and has its state deleted. The store adopts no epoch before that, so that it has the same evidence
// after a crash.
func (s *slot) supersede(next slotConfig) {
	s.stepDown()
	s.otherEpoch, s.isSuperseded = next.Epoch, true
	s.follower.work = workDeleting
	s.engine.workers.add(s)
}
