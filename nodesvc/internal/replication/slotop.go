package replication

import (
	"context"
	"time"

	"github.com/stead-io/stead/api"
)

// slotOp is an update or read of a slot while it is in progress. A handover waits until there are none.
type slotOp struct {
	slot    *slot
	primary *primary // this store's role when the operation began

	// The slot's lock guards these.
	ended bool
	idle  bool // see Engine.HoldIdle
}

// heldKey is the context key of the *slotOp of Engine.Hold.
type heldKey struct{}

// joinKey is the context key of Join.
type joinKey struct{}

// Join returns a context for operations that another one may be waiting for, such as those that a service begins while it handles a
// request. They are part of what is in progress in their slot: a handover that has begun waits for them, and they do not wait for it.
func Join(ctx context.Context) context.Context { return context.WithValue(ctx, joinKey{}, true) }

// Holds reports whether ctx is one that Engine.Hold has passed on for the slot, and the hold has not ended.
func (e *Engine) Holds(ctx context.Context, number api.Slot) bool {
	held := holdOf(ctx)
	if held == nil || held.slot != e.slots.get(number) {
		return false
	}
	held.slot.mu.Lock()
	defer held.slot.mu.Unlock()
	return !held.ended && held.isValid()
}

// IsHoldLost reports whether ctx belongs to a hold of the slot during which another store has become primary. The holder does not know what
// that store has done, so it can neither read nor write any more, even if the slot has returned.
func (e *Engine) IsHoldLost(ctx context.Context, number api.Slot) bool {
	s, held := e.slots.get(number), holdOf(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.isLost(held)
}

// holdOf returns the hold that has passed ctx on, or nil.
func holdOf(ctx context.Context) *slotOp {
	held, _ := ctx.Value(heldKey{}).(*slotOp)
	return held
}

// isLost is IsHoldLost. The slot is locked.
func (s *slot) isLost(held *slotOp) bool {
	return held != nil && held.slot == s && !held.ended && !held.isValid() && s.otherEpoch > held.primary.epoch
}

// beginWithin begins an operation that is part of one in progress, see Engine.Hold and Join. It returns nil if ctx belongs to none.
func (s *slot) beginWithin(ctx context.Context, held *slotOp) *slotOp {
	isHeld, joins := held != nil && held.slot == s, ctx.Value(joinKey{}) != nil
	if !isHeld && !joins {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	isHeld = isHeld && !held.ended && held.isValid()
	if !isHeld && (!joins || s.isLost(held) || s.primary == nil || s.primary.opsInProgress == 0) {
		return nil
	}
	s.primary.opsInProgress++
	return &slotOp{slot: s, primary: s.primary}
}

// beginOp waits until this store serves the slot, and begins an operation. One that is part of another does not wait: a handover
// that has begun waits for both.
func (s *slot) beginOp(ctx context.Context) (*slotOp, error) {
	held := holdOf(ctx)
	if op := s.beginWithin(ctx, held); op != nil {
		return op, nil
	}
	s.engine.count.parked.Add(1)
	defer s.engine.count.parked.Add(-1)
	for {
		s.mu.Lock()
		status := s.status()
		switch {
		case status.State == NotServedHere || s.isLost(held):
			s.mu.Unlock()
			return nil, s.notOwner()
		case status.State == Serving:
			op := &slotOp{slot: s, primary: s.primary}
			op.primary.opsInProgress++
			s.mu.Unlock()
			return op, nil
		}
		s.mu.Unlock()
		select {
		case <-status.Changed:
		case <-ctx.Done():
			return nil, api.NewProblem(api.CodeSlotMoving, "the slot is changing hands")
		case <-s.engine.closing:
			return nil, api.NewProblem(api.CodeDraining, "the node is leaving")
		}
	}
}

// isValid reports whether the store has been primary without interruption since the operation began. The slot is locked.
func (o *slotOp) isValid() bool { return o.slot.primary == o.primary }

func (o *slotOp) setIdle() {
	o.slot.mu.Lock()
	defer o.slot.mu.Unlock()
	o.idle = true
	o.primary.idleOps++
}

// end ends the operation; calls after the first do nothing. The slot must not be locked.
func (o *slotOp) end() {
	o.slot.mu.Lock()
	defer o.slot.mu.Unlock()
	if o.ended {
		return
	}
	o.ended = true
	o.primary.opsInProgress--
	if o.idle {
		o.primary.idleOps--
	} else {
		o.primary.lastOpEnded = time.Now()
	}
	if o.primary.opsInProgress == 0 && o.primary.handover != nil {
		o.slot.engine.reconciles.add(o.slot)
	}
}
