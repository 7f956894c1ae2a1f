package nodesvc

import (
	"context"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/chans"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// HoldSlot runs during for something that lasts longer than a request, such as a WebSocket connection. The slot of the
// key is not handed over before during returns.
//
// The context passed to during is cancelled when the slot is about to be handed over, when another node serves it,
// and when this node stops. during must then return within Config.DrainTimeout, otherwise the slot stays on this node
// for the time being. It reads and changes state with Read and Update, like any handler. With its context, or one
// derived from that, they do not wait for the handover: context.WithoutCancel(ctx) is for what must still be written
// before the slot moves. After a failover they fail with not_owner, even if the slot has returned.
//
// HoldSlot returns an error only if it has not called during. Pass it to WriteError.
func (n *Node) HoldSlot(ctx context.Context, key []byte, during func(context.Context)) error {
	return n.holder.holdSlot(ctx, key, engine.Hold, during)
}

// BeforeHandover calls do when the slot of the key is about to be handed over, when another node serves it, or when this node stops. The slot
// is not handed over before do returns. do gets a context like that of HoldSlot, which is cancelled. Errors are those of HoldSlot.
//
// Unlike with HoldSlot, the slot does not count as in use in the meantime: busy slots are handed over later than others.
func (n *Node) BeforeHandover(ctx context.Context, key []byte, do func(context.Context)) error {
	return n.holder.holdSlot(ctx, key, engine.HoldIdle, func(held context.Context) {
		<-held.Done()
		do(held)
	})
}

// slotHolder keeps slots on this node, and cancels the contexts of the holds when a slot is about to move.
type slotHolder struct {
	slots *nodeSlots
	life  *lifecycle
}

func (h *slotHolder) holdSlot(
	ctx context.Context, key []byte, hold func(engine, context.Context, api.Slot, func(context.Context)) error, during func(context.Context),
) error {
	if h.slots.service == nil {
		slot, _, problem := h.slots.slotOf(ctx, key)
		if problem != nil {
			return problem
		}
		h.hold(ctx, slot, during)
		return nil
	}
	return h.slots.withEngine(ctx, key, func(slots engine, slot api.Slot) error {
		return hold(slots, ctx, slot, func(held context.Context) { h.hold(held, slot, during) })
	})
}

func (h *slotHolder) hold(ctx context.Context, slot api.Slot, during func(context.Context)) {
	held := &heldContext{Context: ctx, hold: ctx, holder: h, slot: slot}
	defer held.stop()
	during(held)
}

// heldContext is cancelled when its slot is about to move. It watches the slot only once something waits for that: most
// requests do not.
type heldContext struct {
	context.Context                 // of the caller of HoldSlot
	hold            context.Context // as the engine has passed it on
	holder          *slotHolder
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
	slots, life := h.holder.slots, h.holder.life
	if opened := slots.opened.Load(); opened != nil && opened.engine.IsHoldLost(h.hold, h.slot) {
		return true
	}
	return chans.IsClosed(life.draining) || chans.IsClosed(life.failure.Failed()) || slots.status(h.slot).State != replication.Serving
}

// awaitSlotMove returns when isSlotMoving is true, or ctx has ended.
func (h *heldContext) awaitSlotMove(ctx context.Context) {
	for {
		changed := h.holder.slots.status(h.slot).Changed
		if h.isSlotMoving() {
			return
		}
		select {
		case <-changed:
		case <-h.holder.life.draining:
		case <-h.holder.life.failure.Failed():
		case <-ctx.Done():
			return
		}
	}
}
