package dataplane

import (
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/caches"
	"github.com/stead-io/stead/dataplane/internal/hosttable"
	"github.com/stead-io/stead/dataplane/internal/inbound"
	"github.com/stead-io/stead/dataplane/internal/tracing"
	"github.com/stead-io/stead/dataplane/internal/traffic"
	"github.com/stead-io/stead/internal/domains"
	"github.com/stead-io/stead/internal/http/socket"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/routing"
)

// Limit (proxies): the memory of a proxy for the windows of uploads in HTTP/2 and for gRPC messages that it holds back, beyond the first 64 KiB of each.
const streamsHeldMax = 256 << 20

// handler serves the requests of clients; it implements inbound.Handler. It owns what only requests use.
type handler struct {
	// The proxy owns these.
	settings   *settings
	logger     *slog.Logger
	ports      *ports
	seal       *domains.Seal // nil without Config.SealKey
	routes     *routing.Follower
	hosts      *hosttable.Follower
	transports *transports
	health     *nodeHealth
	beats      *beats
	tunnels    *tunnels
	metrics    *metrics
	traffic    *traffic.Reporter
	access     *accessLog
	tracer     *tracing.Tracer // nil: off
	ready      func() *api.Problem
	aborted    <-chan struct{}

	forwarding   forwardingPolicy
	sticky       *stickyPolicy
	bodyBudget   *upstream.Budget // for long bodies that are buffered for retries
	streamBudget *upstream.Budget // for the windows of HTTP/2, and for messages of gRPC
	pipes        *socket.PipePool // for long response bodies
	caches       caches.Chooser
	nextNode     atomic.Uint64 // distributes requests without a key among the nodes
	eventStreams atomic.Int64  // that end when their slots move
	calls        atomic.Int64  // of gRPC, in flight
	api          apiRelay
	exchanges    sync.Pool // of *exchange
}

// newHandler is called when the proxy has all other parts that requests use.
func newHandler(p *Proxy) *handler {
	config := &p.settings.initial
	h := &handler{
		settings: &p.settings, logger: p.logger, ports: &p.ports, seal: p.seal, routes: p.routes, hosts: p.hosts,
		transports: p.transports, health: &p.health, beats: p.beats, tunnels: p.tunnels,
		metrics: p.metrics, traffic: p.traffic, access: &p.access, tracer: p.tracer, ready: p.Ready, aborted: p.aborted,

		forwarding: newForwardingPolicy(config.Trail), sticky: newStickyPolicy(config.StickyCookie),
		bodyBudget: upstream.NewBudget(config.BodiesHeld), streamBudget: upstream.NewBudget(streamsHeldMax), pipes: socket.NewPipePool(),
		api: apiRelay{control: p.control, aborted: p.aborted},
	}
	h.exchanges.New = func() any { return newExchange(h) }
	return h
}

// begin returns an exchange for the current request of a connection. The caller ends it.
func (h *handler) begin(conn *inbound.Conn) *exchange {
	x := h.exchanges.Get().(*exchange)
	x.begin(conn)
	return x
}

var _ inbound.Handler = (*handler)(nil)

// Serve handles a request. If the connection is upgraded to another protocol, Serve returns when that has ended. Serve,
// Admit and Refuse are called by the server for clients; see inbound.Handler.
func (h *handler) Serve(conn *inbound.Conn) {
	upgraded := h.handle(conn)
	if upgraded == nil {
		return
	}
	h.tunnels.run(upgraded, h.routes.RingHolder)
	if upgraded.span != nil {
		h.tracer.Tunnel(upgraded.span)
	}
}

// handle responds to a request. It returns nil unless the connection was upgraded.
func (h *handler) handle(conn *inbound.Conn) *upgradedConn {
	h.metrics.inFlight.Add(1)
	defer h.metrics.inFlight.Add(-1)
	x := h.begin(conn)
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

// Refuse responds to a request that could not be read; conn.Fault says why.
func (h *handler) Refuse(conn *inbound.Conn) {
	x := h.begin(conn)
	defer x.end()
	x.response.respondWithProblem(x.client.unreadable(conn.Fault()))
	x.record()
}
