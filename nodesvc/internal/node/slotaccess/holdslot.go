package slotaccess

import (
	"context"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/chans"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// HoldSlot implements the method of nodesvc.Node, which has the contract.
func (a *Access) HoldSlot(ctx context.Context, key []byte, during func(context.Context)) error {
	return a.holdSlot(ctx, key, nodeslots.Engine.Hold, during)
}

// BeforeHandover calls do when the slot of the key is about to be handed over, when another node serves it, or when this node stops. The slot
// is not handed over before do returns. do gets a context like that of HoldSlot, which is cancelled. Errors are those of HoldSlot.
//
// Unlike with HoldSlot, the slot does not count as in use in the meantime: busy slots are handed over later than others.
func (a *Access) BeforeHandover(ctx context.Context, key []byte, do func(context.Context)) error {
	return a.holdSlot(ctx, key, nodeslots.Engine.HoldIdle, func(held context.Context) {
		<-held.Done()
		do(held)
	})
}

func (a *Access) holdSlot(
	ctx context.Context, key []byte, hold func(nodeslots.Engine, context.Context, api.Slot, func(context.Context)) error, during func(context.Context),
) error {
	if a.Slots.Service == nil {
		slot, _, problem := a.slotOf(ctx, key)
		if problem != nil {
			return problem
		}
		a.hold(ctx, slot, during)
		return nil
	}
	return a.withEngine(ctx, key, func(slots nodeslots.Engine, slot api.Slot) error {
		return hold(slots, ctx, slot, func(held context.Context) { a.hold(held, slot, during) })
	})
}

func (a *Access) hold(ctx context.Context, slot api.Slot, during func(context.Context)) {
	held := &heldContext{Context: ctx, hold: ctx, access: a, slot: slot}
	defer held.stop()
	during(held)
}

// heldContext is cancelled when its slot is about to move. It watches the slot only once something waits for that: most
// requests do not.
type heldContext struct {
	context.Context                 // of the caller of HoldSlot
	hold            context.Context // as the engine has passed it on
	access          *Access
	slot            api.Slot

	mu       sync.Mutex
	stopped  bool
	watched  context.Context // nil: the slot is not watched
	end      context.CancelFunc
	watching sync.WaitGroup
}

// Done implements context.Context.
func (h *heldContext) Done() <-chan struct{} { return h.watch().Done() }

// Err implements context.Context.
func (h *heldContext) Err() error { return h.watch().Err() }

func (h *heldContext) watch() context.Context {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.watched != nil {
		return h.watched
	}
	h.watched, h.end = context.WithCancel(h.Context)
	if h.stopped || h.isSlotMoving() {
		h.end()
		return h.watched
	}
	ctx, end := h.watched, h.end
	h.watching.Go(func() {
		defer end()
		h.awaitSlotMove(ctx)
	})
	return h.watched
}

// stop cancels the context.
func (h *heldContext) stop() {
	h.mu.Lock()
	h.stopped = true
	if h.end != nil {
		h.end()
	}
	h.mu.Unlock()
	h.watching.Wait()
}

// isSlotMoving reports whether this node stops, is about to hand the slot over, or has lost it at some time since the hold began.
func (h *heldContext) isSlotMoving() bool {
	slots, life := h.access.Slots, h.access.Life
	if opened := slots.Opened.Load(); opened != nil && opened.Engine.IsHoldLost(h.hold, h.slot) {
		return true
	}
	return chans.IsClosed(life.Draining) || chans.IsClosed(life.Failure.Failed()) || slots.Status(h.slot).State != replication.Serving
}

// awaitSlotMove returns when isSlotMoving is true, or ctx has ended.
func (h *heldContext) awaitSlotMove(ctx context.Context) {
	for {
		changed := h.access.Slots.Status(h.slot).Changed
		if h.isSlotMoving() {
			return
		}
		select {
		case <-changed:
		case <-h.access.Life.Draining:
		case <-h.access.Life.Failure.Failed():
		case <-ctx.Done():
			return
		}
	}
}
