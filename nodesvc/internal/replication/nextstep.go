package replication

import (
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

const (
	// startTimeout is how long a replica may take to answer Start before it is sent again.
	startTimeout = 300 * time.Millisecond
	// catchUpTimeout is how long a replica that is catching up may owe an acknowledgement before it is sent Start again.
	catchUpTimeout = 5 * time.Second
)

// reconcile takes the next step towards the replicas that are wanted. It reports whether to call it again soon.
func (p *primary) reconcile(now time.Time) (again bool) {
	switch p.state() {
	case primaryHandingOver:
		p.engine.mover.advance(p, now)
		return true
	case primaryOpening:
		p.engine.mover.advanceOpening(p, now)
		return true
	}
	if p.engine.leaving.Load() && len(p.pending) == 0 { // a slot cannot be sealed while a replica joins
		if successor, found := p.pickSuccessor(); found {
			p.startHandover(successor, now)
			return true
		}
	}
	if successor, found := p.yieldTo(); found {
		if p.startHandover(successor, now); p.handover != nil {
			return true
		}
		again = true
	}
	if p.slot.isAsWanted() {
		p.wantedAwaySince = time.Time{}
	}
	p.retryStart(now)
	p.restartSilent(now)
	took := p.execute(ownership.Next(p.ownershipView(now)), now)
	isWokenLater := p.slot.awaitsPlace || p.slot.staysInUse
	return again || took && !isWokenLater || len(p.pending) > 0 || p.awaitsRequired(now) || p.awaitsAny(now)
}

// ownershipView is what the next step depends on.
func (p *primary) ownershipView(now time.Time) ownership.View[api.Replica] {
	v := ownership.View[api.Replica]{Config: p.slot.config, Pending: p.pending, Commit: p.log.commit}
	v.Of = func(replica api.Replica) ownership.ReplicaStatus {
		is := p.replicaStatus(replica, now)
		is.Leaving = is.Leaving || p.replicas.lacksRoom(replica) // it would hand the slot back
		is.Leaving = is.Leaving || p.waitsUntilSteady(replica) || p.engine.cluster.isCutOff(replica.Node)
		return is
	}
	for _, id := range p.slot.want {
		node, known := p.engine.cluster.node(id)
		if !known || node.Store == "" {
			v.Missing++
			continue
		}
		v.Want = append(v.Want, api.Replica{Node: id, Store: node.Store})
	}
	return v
}

// waitsUntilSteady reports whether this store keeps the slot from a replica that was silent, and may soon be again. A store that is to
// give the slot up does not wait.
func (p *primary) waitsUntilSteady(replica api.Replica) bool {
	node, _ := p.engine.cluster.node(replica.Node)
	return node.Unsteady && slices.Contains(p.slot.want, p.slot.config.Primary.Node)
}

// execute carries out a step. It reports whether there was one.
func (p *primary) execute(step ownership.Step[api.Replica], now time.Time) bool {
	s := p.slot
	if step.Action != ownership.Copy && step.Action != ownership.Join && len(p.pending) == 0 {
		p.giveBackJoinPlace()
	}
	switch step.Action {
	case ownership.Propose:
		// Commits wait for a replica that is silent, so taking it out is not limited.
		if step.Kind == ownership.Shrink && !step.Silent {
			if s.releaseProposal = p.engine.limits.removals.acquire(s); s.releaseProposal == nil {
				return true
			}
		}
		s.propose(step.Kind, s.config.Primary, step.ISR, step.Silent)
	case ownership.Handover:
		if p.replicas.isReady(step.Member) {
			p.startHandover(step.Member, now)
		}
	case ownership.Copy:
		p.engine.mover.catchUp(p, step.Member, now)
	case ownership.Join:
		p.engine.mover.join(p, step.Member, now)
	default:
		return false
	}
	return true
}

// retryStart sends Start again to replicas that must answer and have not: they may not have been ready.
func (p *primary) retryStart(now time.Time) {
	for _, replica := range p.mustAcknowledge() {
		if r := p.replicas.get(replica); !r.started && now.Sub(r.startSentAt) > startTimeout {
			p.sendStart(r)
		}
	}
}

// restartSilent sends Start again to replicas that have owed an acknowledgement for catchUpTimeout and are neither in sync nor
// joining. Those that are in sync or joining are removed instead.
func (p *primary) restartSilent(now time.Time) {
	required := p.mustAcknowledge()
	for _, r := range p.replicas {
		if isOverdue(r.owesSince, now, catchUpTimeout) && !slices.Contains(required, r.replica) {
			r.owesSince = time.Time{}
			p.sendStart(r)
		}
	}
}

// awaitsRequired reports whether a replica that commits or reads depend on has yet to answer.
func (p *primary) awaitsRequired(now time.Time) bool {
	return slices.ContainsFunc(p.mustAcknowledge(), func(replica api.Replica) bool {
		r := p.replicas[replica]
		return r == nil || (!r.owesSince.IsZero() || !r.started) && !p.awaitsReturn(r, now)
	})
}

// awaitsAny reports whether any replica is blocked for a while or owes an acknowledgement, so that the slot must be reconciled
// again.
func (p *primary) awaitsAny(now time.Time) bool {
	for _, r := range p.replicas {
		if p.blockedReason(r, now) != "" || !r.owesSince.IsZero() && !p.awaitsReturn(r, now) {
			return true
		}
	}
	return false
}
