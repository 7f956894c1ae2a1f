package forward

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/dataplane/internal/caches"
	"github.com/stead-io/stead/dataplane/internal/cachewatch"
	"github.com/stead-io/stead/dataplane/internal/hosttable"
	"github.com/stead-io/stead/dataplane/internal/inbound"
	"github.com/stead-io/stead/dataplane/internal/nodeconns"
	"github.com/stead-io/stead/dataplane/internal/nodehealth"
	"github.com/stead-io/stead/dataplane/internal/nodestats"
	"github.com/stead-io/stead/dataplane/internal/strays"
	"github.com/stead-io/stead/dataplane/internal/traffic"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/routing"
)

// Service are what the requests of one service need. The caller of NewHandler owns them.
type Service struct {
	// AddedName is the name of an added service, or empty for the first one.
	AddedName string
	// IsNew says that an earlier list of the proxy lacks the service. It had no hosts then, so the proxy can route the requests of
	// others without its table.
	IsNew bool

	Logger     *slog.Logger
	Routes     *routing.Follower
	Hosts      *hosttable.Follower
	Transports *nodeconns.Transports
	Health     *nodehealth.Failures
	Nodes      *nodestats.Metrics
	Traffic    *traffic.Reporter
	Caches     *caches.Chooser
	Leader     *cachewatch.Leader
	// Relay passes a tenant's request on to the service's API.
	Relay func(context.Context, client.RelayedRequest) (client.RelayedResponse, error)
}

// Handler serves the requests for one service. It owns what only requests use.
type Handler struct {
	*shared
	Service

	tunnels                *tunnels
	metrics                *metrics
	sticky                 *stickyPolicy
	bodyShare, streamShare *upstream.Budget // of the shared budgets
	exchanges              sync.Pool        // of *exchange

	held         atomic.Int64  // requests and tunnels; see Dispatcher.enter
	nextNode     atomic.Uint64 // distributes requests without a key among the nodes
	eventStreams atomic.Int64  // that end when their slots move
	calls        atomic.Int64  // of gRPC, in flight

	strays        strays.Watch
	sessionsSince nodestats.Moment // from when on the proxy knows the last use of each node

	server  *inbound.Server // nil before Start
	aborted chan struct{}   // closed when requests in flight are aborted
}

// NewHandler returns the handler for a service. It gets requests once it is passed to Set.
func (d *Dispatcher) NewHandler(service Service) *Handler {
	h := &Handler{
		shared: d.shared, Service: service, tunnels: newTunnels(d.shared.OnMove), sticky: newStickyPolicy(d.shared.StickyCookie.of(service.AddedName)),
		bodyShare: d.shared.bodies.Share(), streamShare: d.shared.streams.Share(), aborted: make(chan struct{}),
	}
	h.sessionsSince.SetNow()
	h.metrics = newMetrics(h)
	h.exchanges.New = func() any { return newExchange(h) }
	return h
}

// begin returns an exchange for the current request of a connection. The caller ends it.
func (h *Handler) begin(conn *inbound.Conn, to dispatch) *exchange {
	x := h.exchanges.Get().(*exchange)
	x.begin(conn, to)
	return x
}

// serve handles a request. If the connection is upgraded to another protocol, serve returns when that has ended.
func (h *Handler) serve(conn *inbound.Conn, to dispatch) {
	upgraded := h.handle(conn, to)
	if upgraded == nil {
		return
	}
	h.tunnels.run(upgraded, h.Routes.RingHolder)
	if h.Routes.Ring().Sessions != nil {
		h.Nodes.Of(upgraded.Node.Node).Used.SetNow()
	}
	if upgraded.span != nil {
		h.Tracer.Tunnel(upgraded.span)
	}
}

// handle responds to a request. It returns nil unless the connection was upgraded.
func (h *Handler) handle(conn *inbound.Conn, to dispatch) *upgradedConn {
	h.metrics.inFlight.Add(1)
	defer h.metrics.inFlight.Add(-1)
	x := h.begin(conn, to)
	defer x.end()
	if h.isProbe(x.client.head) {
		x.respondToProbe()
		return nil
	}
	if x.respondForHost() {
		return nil
	}
	if x.client.returned != nil && x.client.returned.isPreflight {
		x.allowReturn()
		x.record()
		return nil
	}
	problem := x.admit()
	if problem == nil && x.route.isPurge() {
		problem = x.purgeAll()
	} else if problem == nil {
		problem = x.sendWithRetries()
	}
	if problem != nil {
		x.response.respondWithProblem(problem)
	}
	x.record()
	return x.upgraded
}

// refuse responds to a request that could not be read; conn.Fault says why.
func (h *Handler) refuse(conn *inbound.Conn, to dispatch) {
	x := h.begin(conn, to)
	defer x.end()
	x.response.respondWithProblem(x.client.unreadable(conn.Fault()))
	x.record()
}
