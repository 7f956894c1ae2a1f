package forward

import (
	"context"
	"io"
	"sync"

	"github.com/stead-io/stead/dataplane/internal/inbound"
	"github.com/stead-io/stead/dataplane/internal/nodehealth"
	"github.com/stead-io/stead/internal/routing"
)

// Start starts the tasks that end tunnels, streams and calls when their slots move. They run until the context ends, and find the
// service's requests in the server.
func (h *Handler) Start(ctx context.Context, tasks *sync.WaitGroup, server *inbound.Server) {
	h.server = server
	tasks.Go(func() { h.watchRings(ctx, h.Transports.PrepareNames, h.tunnels.closeMoved, h.endMovedStreams) })
	if h.OnMove == OnMoveClose {
		tasks.Go(func() { h.endMovedCalls(ctx) })
	}
}

// watchRings calls some functions with each new ring, until the context ends.
func (h *Handler) watchRings(ctx context.Context, watchers ...func(*routing.Ring)) {
	changed := h.Routes.Ready()
	for {
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
		ring := h.Routes.Ring()
		for _, watch := range watchers {
			watch(ring)
		}
		changed = ring.Superseded
	}
}

// eachAttempt calls a function for each request of the service that is at a node. During a call, the request does not change its attempt.
func (h *Handler) eachAttempt(do func(*attempt)) {
	h.server.EachCloser(func(closer io.Closer) {
		if a, ok := closer.(*attempt); ok && a.handler == h {
			do(a)
		}
	})
}

// EachWaiter calls a function for each request and tunnel of the service that is at a node.
func (h *Handler) EachWaiter(do func(nodehealth.Waiter)) {
	h.eachAttempt(func(a *attempt) { do(a) })
	h.tunnels.forEach(func(c *upgradedConn) { do(c) })
}

// EndLongRunning ends the gRPC calls and the tunnels of a proxy that is about to close their connections.
func (h *Handler) EndLongRunning() {
	h.endAllCalls()
	h.tunnels.closeAll()
}

// Abort ends the tunnels, and the waits of all requests. It is called once. A request that is at a node ends with its transport.
func (h *Handler) Abort() {
	close(h.aborted)
	h.tunnels.closeAll()
}
