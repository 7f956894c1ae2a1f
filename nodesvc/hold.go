package nodesvc

import (
	"context"

	"github.com/stead-io/stead/nodesvc/internal/node/slotaccess"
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
	return n.node.HoldSlot(ctx, key, during)
}

// Hold keeps a slot on this node until it is released. It is [Node.HoldSlot] as a value.
type Hold slotaccess.Hold

// BeginHold waits until this node serves the slot of the key, and keeps the slot here. The caller calls Release. The errors are those of
// HoldSlot.
func (n *Node) BeginHold(ctx context.Context, key []byte) (*Hold, error) {
	hold, err := n.node.Access.BeginHold(ctx, key)
	return (*Hold)(hold), err
}

// Context returns what HoldSlot would pass on.
func (h *Hold) Context() context.Context { return (*slotaccess.Hold)(h).Context() }

// Moving returns a channel that is closed when the slot is about to be handed over, when another node serves it, when this node stops,
// and by Release. Unlike Context, it does not depend on the context that BeginHold got.
func (h *Hold) Moving() <-chan struct{} { return (*slotaccess.Hold)(h).Moving() }

// Release lets the slot move. Calls after the first do nothing.
func (h *Hold) Release() { (*slotaccess.Hold)(h).Release() }

// HandoverDelayMax is how long a handover waits for delays after their notice. A node that stops may wait less.
const HandoverDelayMax = slotaccess.HandoverDelayMax

// HandoverDelay keeps the handover of a slot from beginning. It is for something that needs longer to end than Config.DrainTimeout.
// Unlike a handover that waits for holds, one that waits for delays lets requests pass.
type HandoverDelay slotaccess.HandoverDelay

// DelayHandover waits until this node serves the slot of the key and is not about to hand it over, for HandoverDelayMax at most. The
// caller calls End. It needs a Service. The errors are those of HoldSlot.
func (n *Node) DelayHandover(ctx context.Context, key []byte) (*HandoverDelay, error) {
	delay, err := n.node.DelayHandover(ctx, key)
	return (*HandoverDelay)(delay), err
}

// Notice returns a channel that is closed when a handover waits for the delay. It stays open if the node loses the slot without a
// handover, or stops with it.
func (d *HandoverDelay) Notice() <-chan struct{} { return (*slotaccess.HandoverDelay)(d).Notice() }

// Extend returns another delay with the same notice, without waiting. d must not have ended.
func (d *HandoverDelay) Extend() *HandoverDelay {
	return (*HandoverDelay)((*slotaccess.HandoverDelay)(d).Extend())
}

// End ends the delay. Calls after the first do nothing.
func (d *HandoverDelay) End() { (*slotaccess.HandoverDelay)(d).End() }
