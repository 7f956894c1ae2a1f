package replication

import (
	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

// What a store does when a disk has lost records of a slot, its own or another one.
//
// A store does not follow a primary that lacks records which the store knows to be committed. It asks the control plane instead. If
// an operator has given these records up, the store follows. Otherwise no node serves the slot until the logs are compared, or, if
// they have diverged, until an operator chooses one.

// dispute is a store's objection to the primary of an epoch.
type dispute struct {
	kind    ownership.ProposalKind
	epoch   api.Epoch
	givenUp bool // the store may discard its records
}

// objectsTo reports whether this store must not follow a primary, whose log equals its own up to record shared.
func (f *follower) objectsTo(m Start, shared seq) bool {
	s := f.slot
	commit := max(f.log.knownCommit(), s.applier.reached())
	kind, objects := ownership.Objection(shared, commit, m.Commit)
	if !objects || f.logEnd().Followed == m.Epoch || f.dispute.givenUp && f.dispute.epoch == m.Epoch {
		return false // if it has followed in this epoch, all of its records are from this primary, and Start is late
	}
	if f.dispute.epoch != m.Epoch {
		f.engine.logger.Warn("the primary lacks committed records; this node keeps them unless an operator has given them up, see stead doctor",
			"slot", s.number, "primary", m.Primary.Node, "committed", commit, "shared", shared)
	}
	f.dispute = dispute{kind: kind, epoch: m.Epoch}
	f.engine.reconciles.add(s)
	return true
}

func (f *follower) logEnd() api.LogEnd {
	if f.log.meta.IsDamaged {
		return f.damagedEnd()
	}
	return ownership.EndOf(f.log.meta.History, f.log.durable)
}

// isDisputing reports whether the control plane has yet to decide on this store's objection.
func (f *follower) isDisputing() bool {
	return f.dispute.kind != 0 && f.dispute.epoch == f.slot.config.Epoch && !f.dispute.givenUp
}

// proposeDispute sends the objection to the control plane, once this process has registered.
func (f *follower) proposeDispute() (again bool) {
	e := f.engine
	switch {
	case e.cluster.registeredAt.Load() == unregistered:
	case !e.options.ComparesLogs || e.options.WithoutLog:
		f.dispute.givenUp = true // such a control plane does not know whether an operator has forced the slot
		return false
	default:
		f.proposeLog(f.dispute.kind)
	}
	return true
}

// owesReport reports whether the control plane compares the logs of the slot, and waits for that of this store.
func (f *follower) owesReport() bool {
	config := f.slot.config
	return f.reportedIn != config.Epoch && config.InSync(api.Replica{Node: f.engine.options.Self.Node, Store: api.StoreCompared})
}

// reportLog reports the log once it can no longer change in this epoch.
func (f *follower) reportLog() (again bool) {
	if f.work == workNone && f.log.durable == f.log.last && f.engine.cluster.registeredAt.Load() != unregistered {
		f.dropIncoming()
		f.proposeLog(ownership.Compare)
	}
	return true
}

// proposeLog sends a proposal with the end of this store's log, unless one is in flight.
func (f *follower) proposeLog(kind ownership.ProposalKind) {
	s, self, end := f.slot, f.engine.options.Self, f.logEnd()
	if !s.isProposing {
		s.isProposing = true
		f.engine.proposer.add(s, api.SlotProposal{
			Slot: s.number, Base: s.config.Epoch, Kind: kind.String(), Primary: self.Node, ISR: []api.Replica{self}, Log: &end,
		}, false)
	}
}

// logDecided acts on the control plane's verdict about a proposal of proposeLog.
func (f *follower) logDecided(asked api.SlotProposal, refusal ownership.Refusal) {
	s := f.slot
	s.mu.Lock()
	defer s.mu.Unlock()
	if refusal == ownership.Accepted && asked.Log.Damaged {
		f.damageKnownFrom = asked.Base + 1
	}
	switch {
	case refusal == ownership.GivenUp && asked.Log.Damaged && f.log.meta.IsDamaged && s.config.Epoch == asked.Base:
		f.acceptDamage()
	case refusal == ownership.GivenUp && f.dispute.epoch == asked.Base:
		f.dispute.givenUp = true // the primary sends Start again
	case refusal == ownership.Accepted && asked.Kind == ownership.Compare.String():
		f.reportedIn = asked.Base
	}
}

// noteLoss finds out from the answer to Start whether a replica has lost records that it had acknowledged. It then counts as silent
// for the rest of the epoch, so that it leaves the in-sync set before it can become primary.
func (p *primary) noteLoss(r *progress, m Started) {
	hasLost := r.known && m.Last < r.acked || p.slot.config.InSync(r.replica) && m.Last < p.log.commit
	switch {
	case !hasLost:
	case p.isRequired(r):
		r.hasLost = true
	default:
		r.known, r.acked = false, 0
	}
}
