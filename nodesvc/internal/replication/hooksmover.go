package replication

import (
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

const (
	// hooksHandoverMax is how long requests of a slot may wait for its copy.
	hooksHandoverMax = 10 * time.Second
	// dryRunAge is how long the success of a dry run counts.
	dryRunAge = 30 * time.Second
	// blockAfterFailures is after how many failed handovers operators see that the slot's requests do not end.
	blockAfterFailures = 5
)

// hooksMover moves slots of a service without a log (state hooks, Config.WithoutLog). Another store cannot catch up with
// changes that are made after its copy. So requests wait from before the copy until the other store serves, and both
// steps, joining and taking over, are one handover. A primary that finds other replicas in its in-sync set takes them out
// before it serves, because they do not receive its changes.
type hooksMover struct{}

func (m hooksMover) catchUp(p *primary, to api.Replica, now time.Time) { m.start(p, to, now) }
func (m hooksMover) join(p *primary, to api.Replica, now time.Time)    { m.start(p, to, now) }

func (hooksMover) mayServe(p *primary) bool { return len(p.slot.config.ISR) == 1 }

func (hooksMover) advanceOpening(p *primary, _ time.Time) {
	if config := p.slot.config; len(config.ISR) > 1 {
		p.slot.propose(ownership.Shrink, config.Primary, []api.Replica{config.Primary}, true)
	}
}

// start begins a handover, after a dry run that shows that the slot can be copied. The slot of an IdleMover must be idle.
func (hooksMover) start(p *primary, to api.Replica, now time.Time) {
	if p.awaitsIdle(now) {
		return
	}
	r := p.replicas.get(to)
	service, ok := p.engine.options.Service.(DryRunner)
	switch {
	case !ok || now.Sub(r.dryRunAt) < dryRunAge:
		p.startHandover(to, now)
	case !r.dryRunning:
		r.dryRunning = p.engine.copies.startDryRun(p.slot, to, service)
	}
}

// dryRunDone records the outcome of a dry run.
func (s *slot) dryRunDone(to api.Replica, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.primary == nil {
		return
	}
	r := s.primary.replicas.get(to)
	r.dryRunning = false
	if now := time.Now(); err == nil {
		r.dryRunAt = now
	} else {
		r.block(err.Error(), now)
	}
	s.engine.reconciles.add(s)
}

// advance copies the slot once no operation is in progress, and adds the other store to the in-sync set. From then on the
// handover is like any other.
func (m hooksMover) advance(p *primary, now time.Time) {
	h := p.handover
	if p.slot.config.InSync(h.to) {
		p.advanceHandover(now)
		return
	}
	r := p.replicas.get(h.to)
	switch {
	case now.Sub(h.began) > hooksHandoverMax || !p.replicaStatus(h.to, now).Up:
		m.abort(p, r, now)
	case h.state == handoverCopied:
		m.joinCopied(p, r, now)
	case r.copy != nil || p.opsInProgress > 0: // an operation in progress may still change the state
		m.backOff(p, r, now)
	case r.started:
		p.startCopy(r)
	case now.Sub(r.startSentAt) > startTimeout:
		p.sendStart(r)
	}
}

// backOff aborts the handover if the operations in progress do not end in time.
func (m hooksMover) backOff(p *primary, r *progress, now time.Time) {
	if r.copy == nil && now.Sub(p.handover.began) > p.engine.options.DrainTimeout {
		p.engine.count.backedOff.Add(1)
		if p.slot.retry.failures >= blockAfterFailures {
			r.block("its requests do not end", now)
		}
		m.abort(p, r, now)
	}
}

// joinCopied adds the store that was given the copy to the in-sync set.
func (hooksMover) joinCopied(p *primary, r *progress, now time.Time) {
	s := p.slot
	if !slices.Contains(p.pending, r.replica) {
		p.pending = append(p.pending, r.replica)
	}
	if ownership.MayExpand(r.replica, p.pending, p.log.commit, p.replicas.acked) {
		s.propose(ownership.Expand, s.config.Primary, append(slices.Clone(s.config.ISR), r.replica), false)
	}
	if !r.started && now.Sub(r.startSentAt) > startTimeout {
		p.sendStart(r)
	}
}

// abort ends the handover, to try again later. Requests are served at once, unless the other store has begun to join: as far
// as this one knows it may be in sync already, and take over if this one is cut off. Then they wait for the next epoch.
func (hooksMover) abort(p *primary, r *progress, now time.Time) {
	s := p.slot
	r.cancelCopy()
	s.retry.backOff(now)
	if len(p.pending) > 0 {
		s.propose(ownership.Abort, s.config.Primary, s.config.ISR, false)
		return
	}
	p.endHandover()
}

// continues reports whether the copied store has joined in the next epoch: then it takes over in it.
func (hooksMover) continues(h *handover, next slotConfig) bool {
	return h.state != handoverWaiting && next.InSync(h.to)
}

func (m hooksMover) copyFailed(p *primary, r *progress, now time.Time) {
	if p.handover != nil {
		m.abort(p, r, now)
	}
}
