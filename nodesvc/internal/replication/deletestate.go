package replication

import (
	"fmt"

	"github.com/stead-io/stead/api/ownership"
)

// mayDeleteState reports whether this store's state of the slot is to be deleted. The control plane must have said so since
// this process registered, in an epoch above all in which the store acknowledged anything. The slot's primary must be up:
// it could return with an older disk. And the archive must have the records.
func (f *follower) mayDeleteState() bool {
	s, e := f.slot, f.engine
	hasState := f.log.meta.HasState || f.log.last > 0 || f.incoming != nil
	isFromControlPlane := s.configPosition > 0 // not from another replica
	isCurrent := isFromControlPlane && max(s.configPosition, e.cluster.learnedUpTo.Load()) >= e.cluster.registeredAt.Load() &&
		s.config.Epoch >= f.log.meta.AdoptedEpoch && !s.isUnreported(s.config.Epoch)
	_, hasPrimary := e.cluster.node(s.config.Primary.Node)
	isSpare := !f.isDisputing() && (!hasPrimary || e.cluster.isUp(s.config.Primary)) && !e.cluster.nodesAhead.Load()
	return hasState && isCurrent && isSpare && f.work == workNone && !s.isHeld() &&
		ownership.MayDelete(s.config, e.options.Self, s.isWanted(e.options.Self.Node), f.log.meta.AckedEpoch)
}

// deleteState deletes this store's state of the slot, unless it is wanted again. What remains is the epoch that allowed it.
// The slot is not locked.
func (f *follower) deleteState() error {
	s := f.slot
	s.applier.mu.Lock()
	defer s.applier.mu.Unlock()
	if !f.beginDelete() {
		return nil
	}
	err := s.applier.reset(false, 0, 0, nil)
	if err == nil {
		err = s.applier.drop()
	}
	if err != nil {
		return fmt.Errorf("cannot delete slot %d: %w", s.number, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	f.work, s.isSuperseded = workNone, false
	s.becomePrimaryIfDue()
	return nil
}

func (f *follower) beginDelete() bool {
	s := f.slot
	s.mu.Lock()
	defer s.mu.Unlock()
	if f.work == workDeleting {
		f.work = workNone
	}
	if !s.isSuperseded && !f.mayDeleteState() {
		s.becomePrimaryIfDue()
		return false
	}
	f.work = workDeleting
	f.dropIncoming()
	f.log.recordEpoch(s.config)
	return true
}
