package replication

import (
	"context"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

const (
	// confirmDelay is how long a read waits before it asks the replicas again, after one of them could not be asked.
	confirmDelay = 10 * time.Millisecond
	// answersFresh is for how long the answers of BeginRead count. Older ones would be correct too, but a long poll on a node that was cut
	// off meanwhile should fail.
	answersFresh = 100 * time.Millisecond
)

// Read calls read, which reads the slot's state, and returns once every replica in sync has confirmed, since the call, that
// no other store can have become primary and changed it. With local it does not ask them. An error of read is returned as
// it is, confirmed in the same way; other errors are *api.Problem.
func (e *Engine) Read(ctx context.Context, number api.Slot, read func() error, local bool) error {
	defer e.countLatency(time.Now())
	op, err := e.slots.get(number).beginOp(ctx)
	if err != nil {
		return err
	}
	defer op.end()
	defer e.count.reads.Add(1)
	if local {
		return read()
	}
	round := op.askReplicas()
	err = read()
	if round.isEmpty() {
		return op.confirm(ctx, err) // the slot, and its state, may have left during read
	}
	return op.awaitConfirmed(ctx, round, err)
}

// BeginRead is Read in two steps, with the context of a hold. It asks the replicas at once. The caller then reads, and calls confirm
// before it passes anything on. confirm asks again if that has taken longer than answersFresh.
func (e *Engine) BeginRead(ctx context.Context, number api.Slot) (confirm func(context.Context) error) {
	held := holdOf(ctx)
	var round *confirmRound
	if held != nil && held.slot.number == number {
		round = held.askReplicas()
	}
	asked := time.Now()
	return func(ctx context.Context) error {
		if round == nil || round.isEmpty() || time.Since(asked) > answersFresh {
			return e.Read(ctx, number, func() error { return nil }, false)
		}
		defer e.countLatency(time.Now())
		e.count.reads.Add(1)
		return held.awaitConfirmed(ctx, round, nil)
	}
}

// Hold calls during, and keeps the slot here until it returns, however long that takes. Unlike reads it is neither counted
// nor timed: how long it takes says nothing about how fast the slot is.
//
// Updates and reads of the slot with the context that during gets are part of the hold: they do not wait for a handover that has
// begun, because the handover waits for the hold. After a failover they fail, see IsHoldLost.
func (e *Engine) Hold(ctx context.Context, number api.Slot, during func(context.Context)) error {
	return e.hold(ctx, number, during, false)
}

// HoldIdle is Hold for something that does nothing until the slot is about to be handed over. Until then, the slot does not count as in
// use.
func (e *Engine) HoldIdle(ctx context.Context, number api.Slot, during func(context.Context)) error {
	return e.hold(ctx, number, during, true)
}

// BeginHold is Hold as a value: it returns the context of the hold, and a function that ends it.
func (e *Engine) BeginHold(ctx context.Context, number api.Slot) (held context.Context, end func(), err error) {
	op, err := e.slots.get(number).beginOp(ctx)
	if err != nil {
		return nil, nil, err
	}
	return context.WithValue(ctx, heldKey{}, op), op.end, nil
}

func (e *Engine) hold(ctx context.Context, number api.Slot, during func(context.Context), idle bool) error {
	op, err := e.slots.get(number).beginOp(ctx)
	if err != nil {
		return err
	}
	defer op.end()
	if idle {
		op.setIdle()
	}
	during(context.WithValue(ctx, heldKey{}, op))
	return nil
}

// confirm confirms that what the operation has read is current, and returns outcome if so.
func (o *slotOp) confirm(ctx context.Context, outcome error) error {
	round := o.askReplicas()
	if round.isEmpty() {
		return outcome
	}
	return o.awaitConfirmed(ctx, round, outcome)
}

// confirmRound asks every replica that must confirm a read whether it still is in the epoch in which this store is primary.
type confirmRound struct {
	epoch   api.Epoch
	answers []confirmation
}

// isEmpty reports whether there is no replica to ask.
func (r *confirmRound) isEmpty() bool { return r != nil && len(r.answers) == 0 }

// askReplicas begins a round. It returns nil if the store is no longer primary.
func (o *slotOp) askReplicas() *confirmRound {
	o.slot.mu.Lock()
	defer o.slot.mu.Unlock()
	if !o.isValid() {
		return nil
	}
	asked := o.primary.mustAcknowledge()
	round := &confirmRound{epoch: o.primary.epoch, answers: make([]confirmation, len(asked))}
	for i, replica := range asked {
		round.answers[i] = o.slot.engine.confirms.ask(replica, o.primary.slotEpoch())
	}
	return round
}

// awaitConfirmed returns outcome once it is confirmed. If a replica refuses or its connection is lost, it asks again, because
// this store may have begun its next epoch as primary.
func (o *slotOp) awaitConfirmed(ctx context.Context, round *confirmRound, outcome error) error {
	s := o.slot
	for round != nil {
		if round.await(ctx, s.engine.closing) && o.coversAll(round) {
			return outcome
		}
		if !o.epochChanged(round) {
			select {
			case <-ctx.Done():
				return api.NewProblem(api.CodeNotConfirmed, "the replicas of slot %d did not all answer", s.number)
			case <-s.engine.closing:
				return api.NewProblem(api.CodeDraining, "the node is leaving")
			case <-time.After(confirmDelay):
				s.engine.reconciles.add(s)
			}
		}
		round = o.askReplicas()
	}
	return s.notOwner()
}

// epochChanged reports whether the store has begun another epoch as primary since the round.
func (o *slotOp) epochChanged(round *confirmRound) bool {
	o.slot.mu.Lock()
	defer o.slot.mu.Unlock()
	return o.isValid() && o.primary.epoch != round.epoch
}

// await reports whether all replicas have confirmed. It returns false as soon as one refuses.
func (r *confirmRound) await(ctx context.Context, closing <-chan struct{}) bool {
	return !slices.ContainsFunc(r.answers, func(a confirmation) bool { return !a.await(ctx, closing) })
}

// coversAll reports whether the replicas that were asked still are all that must confirm.
func (o *slotOp) coversAll(round *confirmRound) bool {
	o.slot.mu.Lock()
	defer o.slot.mu.Unlock()
	if !o.isValid() || o.primary.epoch != round.epoch {
		return false
	}
	return !slices.ContainsFunc(o.primary.mustAcknowledge(), func(replica api.Replica) bool {
		return !slices.ContainsFunc(round.answers, func(a confirmation) bool { return a.replica == replica })
	})
}
