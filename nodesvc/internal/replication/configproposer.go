package replication

import (
	"context"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

const (
	proposalTimeout    = 5 * time.Second
	proposalRetryDelay = 100 * time.Millisecond
	proposalsInFlight  = 4                     // calls of the control plane at a time
	batchDelay         = 25 * time.Millisecond // how long proposals that are not urgent wait for others
)

// configProposer collects the configurations that slots propose to the control plane. Those of many slots go in one call, because each
// call is an entry in the control plane's log, which is synced on three disks.
type configProposer struct {
	mu       sync.Mutex
	filled   *sync.Cond
	queue    []proposal
	flushing bool // the queue is to be sent
	closed   bool
}

type proposal struct {
	slot *slot
	api.SlotProposal
}

func newConfigProposer() *configProposer {
	p := new(configProposer)
	p.filled = sync.NewCond(&p.mu)
	return p
}

// add queues a proposal. The slot must have none in flight, so the queue is never longer than the number of slots. An urgent
// proposal is sent at once, with all others in the queue.
func (p *configProposer) add(s *slot, next api.SlotProposal, urgent bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.queue = append(p.queue, proposal{s, next})
	switch {
	case urgent:
		p.flush()
	case len(p.queue) == 1:
		time.AfterFunc(batchDelay, func() {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.flush()
		})
	}
}

// flush wakes a sender, which sends the queue. p.mu is held.
func (p *configProposer) flush() {
	p.flushing = len(p.queue) > 0
	p.filled.Signal()
}

// nextBatch waits until the queue is to be sent, and returns proposals for one call; nil: the proposer is closed.
func (p *configProposer) nextBatch() []proposal {
	p.mu.Lock()
	defer p.mu.Unlock()
	for !p.flushing && !p.closed {
		p.filled.Wait()
	}
	if p.closed {
		return nil
	}
	n := min(len(p.queue), api.SlotProposalsMax)
	batch := p.queue[:n:n]
	p.queue = p.queue[n:]
	p.flush()
	return batch
}

func (p *configProposer) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	p.filled.Broadcast()
}

// runProposals sends proposals until the engine closes.
func (e *Engine) runProposals(ctx context.Context) {
	for batch := e.proposer.nextBatch(); batch != nil; batch = e.proposer.nextBatch() {
		e.sendProposals(ctx, batch)
	}
}

// sendProposals sends proposals in one call, and applies the configurations that the control plane returns.
func (e *Engine) sendProposals(ctx context.Context, batch []proposal) {
	proposals := make([]api.SlotProposal, len(batch))
	for i, one := range batch {
		proposals[i] = one.SlotProposal
	}
	callCtx, cancel := context.WithTimeout(ctx, proposalTimeout)
	verdicts, err := e.options.Control.Propose(callCtx, proposals)
	cancel()
	e.count.proposals.Add(uint64(len(batch)))
	if err != nil || len(verdicts.Verdicts) != len(batch) {
		e.logger.Debug("cannot propose configurations", "count", len(batch), "error", err)
		select {
		case <-ctx.Done():
		case <-time.After(proposalRetryDelay):
		}
		for _, one := range batch {
			one.slot.endProposal()
		}
		return
	}
	for i, one := range batch {
		verdict := verdicts.Verdicts[i]
		if verdict.Refusal != "" {
			e.count.refused.Add(1)
			e.logger.Debug("proposal refused", "slot", one.Slot, "kind", one.Kind, "refusal", verdict.Refusal)
		}
		if one.Log != nil {
			one.slot.follower.logDecided(one.SlotProposal, ownership.Refusal(verdict.Refusal))
		}
		one.slot.endProposal()
		one.slot.applyConfig(verdict.Config, positionOf(verdicts.Cursor))
	}
}

// propose proposes the slot's next configuration, unless a proposal is in flight. It is urgent if requests or a node that
// stops may wait for it.
func (s *slot) propose(kind ownership.ProposalKind, primary api.Replica, isr []api.Replica, silent bool) {
	if s.isProposing || s.engine.options.Control == nil {
		return
	}
	isHandingOver := s.primary != nil && s.primary.handover != nil
	mayWait := (kind == ownership.Expand || kind == ownership.Shrink && !silent) && !isHandingOver && !s.engine.leaving.Load()
	s.isProposing = true
	s.engine.proposer.add(s, api.SlotProposal{
		Slot: s.number, Base: s.config.Epoch, Kind: kind.String(), Primary: primary.Node, ISR: isr, Silent: silent,
	}, !mayWait)
}

// endProposal is called when the control plane has decided on a proposal, or did not answer in time.
func (s *slot) endProposal() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isProposing = false
	if s.releaseProposal != nil {
		s.releaseProposal()
		s.releaseProposal = nil
	}
	s.engine.reconciles.add(s)
}
