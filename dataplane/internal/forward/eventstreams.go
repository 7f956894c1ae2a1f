package forward

import (
	"github.com/stead-io/stead/internal/http/wire"
	"github.com/stead-io/stead/internal/routing"
)

// An event stream ends when its slot moves, as a tunnel does. Its client then connects again, and reaches the node that has the news.
// That holds only for the response to a GET: a client cannot repeat another request, such as a prompt for a language model.

// isEventStream reports whether a response is an event stream.
func isEventStream(head *wire.Response) bool {
	return isMediaType(otherField(&head.Head, "content-type"), typeEventStream)
}

// endWithSlot lets the stream that the request is about to relay end when its slot moves. The caller must call done afterwards.
func (x *exchange) endWithSlot() (done func()) {
	h, a := x.handler, &x.response.attempt
	if h.OnMove != OnMoveClose || string(x.client.head.Method) != "GET" || a.closer == nil {
		return func() {}
	}
	h.eventStreams.Add(1)
	a.state.CompareAndSwap(attemptResponded, attemptStreaming)
	a.endIfMoved(h.Routes.Ring()) // endMovedStreams may have seen this ring before the stream began
	return func() { h.eventStreams.Add(-1) }
}

// endMovedStreams ends the event streams whose slots have moved.
func (h *Handler) endMovedStreams(ring *routing.Ring) {
	if h.eventStreams.Load() == 0 {
		return
	}
	h.eachAttempt(func(a *attempt) { a.endIfMoved(ring) })
}

func (a *attempt) endIfMoved(ring *routing.Ring) {
	if a.state.Load() == attemptStreaming && a.HasMoved(ring) && a.state.CompareAndSwap(attemptStreaming, attemptMoved) {
		_ = a.closer.Close()
	}
}
