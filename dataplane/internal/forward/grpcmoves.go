package forward

import (
	"context"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/routing"
)

// A gRPC stream ends with UNAVAILABLE when its slot moves, so that its client calls again and reaches the new node. A unary call should
// complete instead, like any other request. But only the two ends know of which kind a call is, and a stream may send nothing for hours.
// So a call ends soon if it behaves like a stream, and otherwise after the time that other requests have, Limits.Deadline.

// unaryGap is for how long a unary call may behave like a stream: between its message and its end, or its head and its message.
const unaryGap = 250 * time.Millisecond

// endMovedCalls ends the calls whose slots have moved, until the context ends. It searches for Limits.Deadline after each new ring,
// because a call that an earlier ring has routed may still be on its way to a node.
func (h *Handler) endMovedCalls(ctx context.Context) {
	var searchUntil time.Time
	changed := h.Routes.Ready()
	for {
		var tick <-chan time.Time
		if time.Now().Before(searchUntil) {
			tick = time.After(unaryGap)
		}
		isNew := false
		select {
		case <-changed:
			isNew = true
		case <-tick:
		case <-ctx.Done():
			return
		}
		ring, now, deadline := h.Routes.Ring(), time.Now(), h.limits.Load().Deadline
		if isNew {
			changed = ring.Superseded
		}
		isFound := false
		h.eachCall(func(a *attempt) { isFound = a.endCallIfMoved(ring, now, deadline) || isFound })
		if isNew || isFound {
			searchUntil = now.Add(max(deadline, 2*unaryGap))
		}
	}
}

// endAllCalls ends the calls of a proxy that is about to close their connections.
func (h *Handler) endAllCalls() {
	h.eachCall(func(a *attempt) { a.endCall(attemptCallLeft) })
}

// eachCall calls a function for each gRPC call that is at a node.
func (h *Handler) eachCall(do func(*attempt)) {
	if h.calls.Load() == 0 {
		return
	}
	h.eachAttempt(func(a *attempt) {
		if a.call != nil {
			do(a)
		}
	})
}

// endCallIfMoved ends a call whose slot has moved, once its time is over. It reports whether the slot has moved.
func (a *attempt) endCallIfMoved(ring *routing.Ring, now time.Time, deadline time.Duration) bool {
	hasMoved := a.HasMoved(ring)
	if a.moving.isOver(hasMoved, a.call.behavesLikeStream(), now, deadline) {
		a.endCall(attemptCallMoved)
	}
	return hasMoved
}

// movingCall is what the searches have seen of a call.
type movingCall struct {
	movedAt     time.Time // zero: the slot is where it was
	streamSince time.Time // zero: the call does not behave like a stream
}

// isOver records what a search sees, and reports whether the call must end.
func (m *movingCall) isOver(hasMoved, isStream bool, now time.Time, deadline time.Duration) bool {
	if !hasMoved {
		*m = movingCall{}
		return false
	}
	if m.movedAt.IsZero() {
		m.movedAt = now
	}
	if !isStream {
		m.streamSince = time.Time{}
	} else if m.streamSince.IsZero() {
		m.streamSince = now
	}
	isKnownStream := isStream && now.Sub(m.streamSince) >= unaryGap
	return isKnownStream || now.Sub(m.movedAt) >= deadline
}

// endCall cancels a call, unless it waits for a connection that others may need too, or was cancelled before.
func (a *attempt) endCall(why uint32) {
	if _, isDialling := a.closer.(upstream.DialCanceller); isDialling {
		return
	}
	if a.state.CompareAndSwap(attemptWaiting, why) || a.state.CompareAndSwap(attemptResponded, why) {
		_ = a.closer.Close()
	}
}

// callEnding returns why the proxy has ended a call, or nil.
func (a *attempt) callEnding() *api.Problem {
	switch a.state.Load() {
	case attemptCallMoved:
		return upstreamError(api.CodeOutcomeUnknown, "the call's key has moved from node %s to another node", a.Node.Node)
	case attemptCallLeft:
		return upstreamError(api.CodeOutcomeUnknown, "this proxy stops")
	default:
		return nil
	}
}
