package forward

import (
	"io"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/dataplane/internal/placement"
	"github.com/stead-io/stead/internal/http/upstream"
)

// attempt is a request while it is at a node. The client's connection holds it as the io.Closer that cancels the request;
// there package nodehealth finds it. The request changes it only while the connection does not hold it, except for the atomic fields.
type attempt struct {
	placement.Placement
	handler *Handler  // of its service
	closer  io.Closer // the transport's; nil: the request cannot be cancelled now

	call *call // nil unless the request is a gRPC call

	state atomic.Uint32
	parts atomic.Uint32 // of the response that arrived after its head

	// Used only by package nodehealth:
	stateSeen, partsSeen uint32
	quietSince           time.Time // when it first saw the attempt, or the last change

	moving movingCall // used only by endMovedCalls
}

// Values of attempt.state.
const (
	attemptWaiting   uint32 = iota // for the head of the response
	attemptResponded               // the head has arrived
	attemptAbandoned               // the node is down and does not respond
	attemptStreaming               // the response is an event stream that ends when its slot moves
	attemptMoved                   // and it has ended so
	attemptCallMoved               // the proxy has ended a gRPC call because its slot has moved
	attemptCallLeft                // or because the proxy stops
)

// begin prepares the attempt for a request to a node.
func (a *attempt) begin(h *Handler, at placement.Placement, call *call) {
	a.handler, a.Placement, a.call, a.quietSince = h, at, call, time.Time{}
	if call != nil {
		a.moving = movingCall{}
	}
	a.state.Store(attemptWaiting)
}

// respond records that the head of the response has arrived. It returns false if the attempt was cancelled just before.
func (a *attempt) respond() bool { return a.state.CompareAndSwap(attemptWaiting, attemptResponded) }

// advance records that a part of the response has arrived.
func (a *attempt) advance() { a.parts.Add(1) }

// Close cancels the request because its client has disconnected.
func (a *attempt) Close() error {
	if _, dialling := a.closer.(upstream.DialCanceller); dialling {
		return nil
	}
	return a.closer.Close()
}

// Abandon cancels the request because its node is down and does not respond. It returns false if the head of the response
// has arrived since QuietFor was called, or if the request was cancelled before.
func (a *attempt) Abandon() bool {
	isCancelled := a.stateSeen != attemptWaiting && a.stateSeen != attemptResponded && a.stateSeen != attemptStreaming
	if isCancelled || !a.state.CompareAndSwap(a.stateSeen, attemptAbandoned) {
		return false
	}
	_ = a.closer.Close()
	return true
}

func (a *attempt) abandoned() bool { return a.state.Load() == attemptAbandoned }

// cancelCause returns what a transport is told if the proxy has cancelled the request, or nil. A call that the proxy has ended counts
// as one whose client has gone, because its node has not failed.
func (a *attempt) cancelCause() error {
	switch a.state.Load() {
	case attemptAbandoned:
		return upstream.ErrNodeDown
	case attemptCallMoved, attemptCallLeft:
		return upstream.ErrClientGone
	default:
		return nil
	}
}

// QuietFor returns for how long nothing has arrived from the node, as far as package nodehealth has seen.
func (a *attempt) QuietFor(now time.Time) time.Duration {
	state, parts := a.state.Load(), a.parts.Load()
	if a.quietSince.IsZero() || state != a.stateSeen || parts != a.partsSeen {
		a.stateSeen, a.partsSeen, a.quietSince = state, parts, now
	}
	return now.Sub(a.quietSince)
}
