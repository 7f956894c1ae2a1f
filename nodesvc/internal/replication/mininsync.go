package replication

import (
	"context"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// rejoinWaitMax is how long a write waits for a replica that is catching up. It is below a proxy's default deadline, so that the client
// learns that nothing was changed.
const rejoinWaitMax = 5 * time.Second

// awaitRejoin lets a write wait while too few replicas are in sync, and another one is on its way, as after a restart of all nodes. The
// slot is locked, except while it waits.
func (o *slotOp) awaitRejoin(ctx context.Context) {
	if !o.expectsRejoin() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, rejoinWaitMax)
	defer cancel()
	for s := o.slot; o.expectsRejoin() && ctx.Err() == nil; {
		changed := s.statusChanged
		s.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		case <-s.engine.closing:
		}
		s.mu.Lock()
	}
}

func (o *slotOp) expectsRejoin() bool {
	s, cluster := o.slot, &o.slot.engine.cluster
	if len(s.config.ISR) >= cluster.minInSync() || !o.isValid() || o.primary.handover != nil || s.engine.isClosing() {
		return false
	}
	now := time.Now()
	return slices.ContainsFunc(o.primary.ownershipView(now).Want, func(replica api.Replica) bool {
		return !s.config.InSync(replica) && cluster.isUp(replica) && !o.primary.replicaStatus(replica, now).Blocked
	})
}

// checkWritable returns why no record can be appended now, or nil.
func (o *slotOp) checkWritable() error {
	e, isr := o.slot.engine, o.slot.config.ISR
	switch {
	case e.isClosing():
		return api.NewProblem(api.CodeDraining, "the node is leaving")
	case !o.isValid():
		return o.slot.notOwner()
	case o.primary.handover != nil && o.primary.handover.state == handoverSealed:
		return api.NewProblem(api.CodeSlotMoving, "the slot is being handed over")
	case len(isr) < e.cluster.minInSync():
		return api.NewProblem(api.CodeTooFewInSync, "%d of at least %d replicas are in sync", len(isr), e.cluster.minInSync())
	case o.primary.hasFullDisk(): // last, because some updates go on nevertheless
		return api.NewProblem(api.CodeStorageFull, "a disk of the slot's replicas is nearly full")
	default:
		return nil
	}
}

// failTooFew makes the updates up to a record fail if too few replicas have committed them: a replica left the in-sync set after
// checkWritable. The records are applied nevertheless, because reads and the next updates of their keys would wait for them.
func (p *primary) failTooFew(commit seq) {
	inSync, needed := len(p.slot.config.ISR), p.engine.cluster.minInSync()
	if inSync >= needed {
		return
	}
	for _, update := range p.waiting {
		if update.seq > p.log.commit && update.seq <= commit {
			p.hasTooFew = true
			update.tooFew = api.NewProblem(api.CodeOutcomeUnknown, "the write has reached only %d of at least %d replicas, and may be lost", inSync, needed)
		}
	}
}
