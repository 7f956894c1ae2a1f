package slotaccess

import (
	"context"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// Hold keeps a slot on this node until it is released. It is [Access.HoldSlot] as a value.
type Hold struct {
	held   heldContext
	moving heldContext // does not end with the caller's context
	end    func()      // of the engine's hold; nil: slots have no state
}

// BeginHold waits until this node serves the slot of the key, and keeps the slot here. The caller calls Release. The errors are those of
// HoldSlot.
func (a *Access) BeginHold(ctx context.Context, key []byte) (*Hold, error) {
	slot, _, problem := a.slotOf(ctx, key)
	if problem != nil {
		return nil, problem
	}
	h := new(Hold)
	if a.Slots.Service != nil {
		err := a.withEngine(ctx, key, func(slots nodeslots.Engine, slot api.Slot) (err error) {
			ctx, h.end, err = slots.BeginHold(ctx, slot)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	h.held = heldContext{Context: ctx, hold: ctx, access: a, slot: slot}
	h.moving = heldContext{Context: context.Background(), hold: ctx, access: a, slot: slot}
	return h, nil
}

// Context returns what HoldSlot would pass on.
func (h *Hold) Context() context.Context { return &h.held }

// Moving returns a channel that is closed when the slot is about to be handed over, when another node serves it, when this node stops,
// and by Release. Unlike Context, it does not depend on the context that BeginHold got.
func (h *Hold) Moving() <-chan struct{} { return h.moving.Done() }

// LacksCopies reports whether the slot's state includes a write that fewer replicas have than the cluster requires. A client that
// repeats such a write changes nothing, and must not be told that it has succeeded.
func (h *Hold) LacksCopies() bool {
	return h.held.access.Slots.Status(h.held.slot).LacksCopies
}

// BeginRead is [Access.Read] in two steps, so that the replicas answer while the caller reads. It must be called after the request has
// arrived. Do not pass on anything that was read before confirm has returned nil, and call that before Release.
func (h *Hold) BeginRead() (confirm func(context.Context) error) {
	opened, problem := h.held.access.Slots.Require()
	if problem != nil {
		return func(context.Context) error { return problem }
	}
	return opened.Engine.BeginRead(&h.held, h.held.slot)
}

// Release lets the slot move. Calls after the first do nothing.
func (h *Hold) Release() {
	h.held.stop()
	h.moving.stop()
	if h.end != nil {
		h.end()
	}
}

// HandoverDelayMax is how long a handover waits for delays after their notice. A node that stops may wait less.
const HandoverDelayMax = replication.HandoverDelayMax

// HandoverDelay keeps the handover of a slot from beginning. It is for something that needs longer to end than the drain timeout.
// Unlike a handover that waits for holds, one that waits for delays lets requests pass.
type HandoverDelay struct{ delay *replication.HandoverDelay }

// DelayHandover waits until this node serves the slot of the key and is not about to hand it over, for HandoverDelayMax at most. The
// caller calls End. It needs a Service. The errors are those of HoldSlot.
func (a *Access) DelayHandover(ctx context.Context, key []byte) (*HandoverDelay, error) {
	ctx, cancel := context.WithTimeout(ctx, HandoverDelayMax)
	defer cancel()
	d := new(HandoverDelay)
	err := a.withEngine(ctx, key, func(slots nodeslots.Engine, slot api.Slot) (err error) {
		d.delay, err = slots.DelayHandover(ctx, slot)
		return err
	})
	if err != nil {
		return nil, err
	}
	return d, nil
}

// Notice returns a channel that is closed when a handover waits for the delay. It stays open if the node loses the slot without a
// handover, or stops with it.
func (d *HandoverDelay) Notice() <-chan struct{} { return d.delay.Notice() }

// Extend returns another delay with the same notice, without waiting. d must not have ended.
func (d *HandoverDelay) Extend() *HandoverDelay { return &HandoverDelay{d.delay.Extend()} }

// End ends the delay. Calls after the first do nothing.
func (d *HandoverDelay) End() { d.delay.End() }
