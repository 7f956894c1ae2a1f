package replication

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

// What happens when a slot gets a new primary.
//
// This store may be made primary while it deletes its state of the slot, or replaces it by a copy: an operator forces the
// slot to it, or the control plane, which does not know of that work, plans so. It becomes primary once the work is done.
// Otherwise it would serve part of a state as if it were complete.

// setConfig acts on the newest configuration.
func (s *slot) setConfig(next slotConfig) {
	s.config = next
	s.inSync.Store(int32(len(next.ISR)))
	s.notifyStatus()
	switch {
	case s.recovering:
		s.stepDown()
	case s.isSuperseded || s.wasServedElsewhere(next):
		s.supersede(next)
	case s.isAssignedPrimary() && s.primary == nil && s.follower.work != workNone: // becomePrimaryIfDue will follow
	case s.isAssignedPrimary():
		s.becomePrimary(next)
	case next.Epoch > s.log.meta.AdoptedEpoch:
		s.followOther(next)
	}
}

// isAssignedPrimary reports whether the newest configuration makes this store primary.
func (s *slot) isAssignedPrimary() bool {
	role := ownership.RoleIn(s.config, s.engine.options.Self, s.configPosition, s.engine.cluster.registeredAt.Load())
	return !s.recovering && !s.log.meta.IsDamaged && role == ownership.Primary && s.config.Epoch >= s.log.meta.AdoptedEpoch
}

// becomePrimary starts an epoch with this store as primary: the whole in-sync set has to acknowledge the log again. If the
// store was already serving in the previous epoch it continues to, and only the requests that these acknowledgements
// complete wait for them.
func (s *slot) becomePrimary(next slotConfig) {
	if s.primary != nil && s.primary.epoch == next.Epoch {
		return
	}
	if s.primary != nil && s.primary.epoch+1 != next.Epoch {
		s.stepDown() // another store may have been primary in between
	}
	if s.primary == nil {
		s.primary = &primary{slot: s, engine: s.engine, log: s.log}
	}
	s.primary.beginEpoch(next)
	s.follower.followState = followState{}
	s.log.meta.HasState = true
	s.log.persistEpoch(next, ownership.AppendEpoch(s.log.meta.History, s.log.last, next.Epoch))
	for _, r := range s.primary.replicas {
		s.primary.sendStart(r)
	}
	s.notifyStatus()
	s.engine.workers.add(s)
}

// becomePrimaryIfDue makes the store primary if that had to wait until the slot's state was replaced or deleted.
func (s *slot) becomePrimaryIfDue() {
	isReady := s.follower.work == workNone && s.engine.Err() == nil
	if isReady && s.primary == nil && s.isAssignedPrimary() && !s.engine.cluster.isFormerEpoch(s.config.Epoch) {
		s.becomePrimary(s.config)
		s.engine.reconciles.add(s)
	}
}

// followOther adopts an epoch in which another store, or none, is primary. Lower epochs are rejected from then on.
func (s *slot) followOther(next slotConfig) {
	s.stepDown()
	if s.isOther(next.Primary) && !isUndecided(next) {
		s.otherEpoch = next.Epoch
	}
	s.follower.followState = followState{following: next.Primary}
	if (s.log.meta.HasState || s.log.last > 0) && !s.isUnreported(next.Epoch) {
		s.log.persistEpoch(next, nil)
	}
}

// isUndecided reports whether a configuration names nodes whose logs are compared, or have diverged, in place of a primary.
func isUndecided(c slotConfig) bool {
	return c.Primary.Store == api.StoreCompared || c.Primary.Store == api.StoreDiverged
}

// isUnreported reports whether an epoch is of a generation in which this store has not registered yet. Until it has, the
// control plane may not know what the store holds, and decide on the slot as if it held nothing. So the store keeps it.
func (s *slot) isUnreported(epoch api.Epoch) bool {
	known := max(s.log.meta.AdoptedEpoch.Generation(), s.engine.cluster.sessionGeneration.Load())
	return s.engine.options.Control != nil && epoch.Generation() > known
}

// stepDown ends being primary, if this store is.
func (s *slot) stepDown() {
	if s.primary == nil {
		return
	}
	s.primary.close()
	s.primary = nil
	s.notifyStatus()
	s.engine.workers.add(s)
}

// endGeneration stops serving the slot until a configuration of a new generation arrives. Its epoch is above floor.
func (s *slot) endGeneration(floor api.Epoch) {
	if floor > 0 && s.config.Epoch <= floor {
		s.recovering = true
		s.stepDown()
		s.notifyStatus()
	}
}

// applyConfig acts on a configuration that the control plane committed, as it was at a position of its log.
func (s *slot) applyConfig(next api.SlotConfig, position uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	isOlder := next.Epoch < s.config.Epoch || next.Epoch == s.config.Epoch && position < s.configPosition
	if isOlder || s.engine.cluster.isFormerEpoch(next.Epoch) {
		return
	}
	s.want, s.configPosition, s.recovering = next.Want, position, next.Recovering
	s.setConfig(slotConfig{Epoch: next.Epoch, Primary: next.PrimaryReplica(), ISR: next.ISR})
	s.engine.reconciles.add(s)
}

// reapplyConfig acts on the slot's configuration again, after the registration of this process: only now may it be primary.
func (s *slot) reapplyConfig() {
	if s.primary == nil && s.configPosition >= s.engine.cluster.registeredAt.Load() && !s.engine.cluster.isFormerEpoch(s.config.Epoch) {
		s.setConfig(s.config)
	}
}
