package dataplane

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/dataplane/internal/caches"
	"github.com/stead-io/stead/dataplane/internal/cachewatch"
	"github.com/stead-io/stead/dataplane/internal/hosttable"
	"github.com/stead-io/stead/dataplane/internal/inbound"
	"github.com/stead-io/stead/dataplane/internal/nodeconns"
	"github.com/stead-io/stead/dataplane/internal/nodehealth"
	"github.com/stead-io/stead/dataplane/internal/ports"
	"github.com/stead-io/stead/dataplane/internal/tracing"
	"github.com/stead-io/stead/dataplane/internal/traffic"
	"github.com/stead-io/stead/internal/domains"
	"github.com/stead-io/stead/internal/http/poller"
	"github.com/stead-io/stead/internal/http/socket"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/routing"
)

// Limit (proxies): the memory of a proxy for the windows of uploads in HTTP/2 and for gRPC messages that it holds back, beyond the first 64 KiB of each.
const streamsHeldMax = 256 << 20

// shared is what the requests of all services use.
type shared struct {
	// The proxy owns these.
	settings   *settings
	ports      *ports.Ports
	poller     *poller.Poller
	seal       *domains.Seal // nil without Config.SealKey
	access     *accessLog
	tracer     *tracing.Tracer // nil: off
	ready      func() *api.Problem
	dispatcher *dispatcher

	forwarding   forwardingPolicy
	bodyBudget   *upstream.Budget // for long bodies that are buffered for retries
	streamBudget *upstream.Budget // for the windows of HTTP/2, and for messages of gRPC
	pipes        *socket.PipePool // for long response bodies
	api          apiRelay
}

func newShared(p *Proxy) *shared {
	config := &p.settings.initial
	return &shared{
		settings: &p.settings, ports: p.ports, poller: p.poller, seal: p.seal, access: &p.access, tracer: p.tracer, ready: p.Ready,
		dispatcher: &p.dispatcher,

		forwarding: newForwardingPolicy(config.Trail),
		bodyBudget: upstream.NewBudget(config.BodiesHeld), streamBudget: upstream.NewBudget(streamsHeldMax), pipes: socket.NewPipePool(),
	}
}

// handler serves the requests for one service. It owns what only requests use.
type handler struct {
	*shared

	// The service owns these.
	logger     *slog.Logger
	routes     *routing.Follower
	hosts      *hosttable.Follower
	transports *nodeconns.Transports
	health     *nodehealth.Failures
	leader     *cachewatch.Leader
	relay      func(context.Context, client.RelayedRequest) (client.RelayedResponse, error)
	tunnels    *tunnels
	metrics    *metrics
	traffic    *traffic.Reporter
	aborted    <-chan struct{}

	isNew                  bool             // see serviceConfig
	bodyShare, streamShare *upstream.Budget // of the shared budgets
	held                   atomic.Int64     // requests and tunnels; see dispatcher.enter
	sticky                 *stickyPolicy
	caches                 caches.Chooser
	nextNode               atomic.Uint64 // distributes requests without a key among the nodes
	eventStreams           atomic.Int64  // that end when their slots move
	calls                  atomic.Int64  // of gRPC, in flight
	exchanges              sync.Pool     // of *exchange
}

// newHandler is called when the service has all other parts that requests use.
func newHandler(with *shared, s *service, config serviceConfig) *handler {
	h := &handler{
		shared: with, logger: s.logger, routes: s.routes, hosts: s.hosts, transports: s.transports, health: s.health, leader: s.leader, relay: s.control.Relay,
		tunnels: s.tunnels, metrics: s.metrics, traffic: s.traffic, aborted: s.aborted,

		isNew: config.isNew, bodyShare: with.bodyBudget.Share(), streamShare: with.streamBudget.Share(),
		sticky: newStickyPolicy(with.settings.initial.StickyCookie.of(config.added.Name)),
	}
	h.exchanges.New = func() any { return newExchange(h) }
	return h
}

// begin returns an exchange for the current request of a connection. The caller ends it.
func (h *handler) begin(conn *inbound.Conn, to dispatch) *exchange {
	x := h.exchanges.Get().(*exchange)
	x.begin(conn, to)
	return x
}

// serve handles a request. If the connection is upgraded to another protocol, serve returns when that has ended.
func (h *handler) serve(conn *inbound.Conn, to dispatch) {
	upgraded := h.handle(conn, to)
	if upgraded == nil {
		return
	}
	h.tunnels.run(upgraded, h.routes.RingHolder)
	if upgraded.span != nil {
		h.tracer.Tunnel(upgraded.span)
	}
}

// handle responds to a request. It returns nil unless the connection was upgraded.
func (h *handler) handle(conn *inbound.Conn, to dispatch) *upgradedConn {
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
func (h *handler) refuse(conn *inbound.Conn, to dispatch) {
	x := h.begin(conn, to)
	defer x.end()
	x.response.respondWithProblem(x.client.unreadable(conn.Fault()))
	x.record()
}
