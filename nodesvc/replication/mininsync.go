package replication

import "github.com/stead-io/stead/api"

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
