package forward

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/nodestats"
	"github.com/stead-io/stead/internal/processmetrics"
	"github.com/stead-io/stead/internal/routing"
)

// metrics are the metrics of one service, except for those by node (see nodestats.Metrics). A new one is a field here, or a value that
// is counted elsewhere, and a line in register. The counters that requests update are looked up in advance.
type metrics struct {
	processmetrics.Values
	relayed     [6]prometheus.Counter // responses of nodes, by the first digit of their status
	problems    map[api.Code]prometheus.Counter
	seconds     prometheus.Histogram
	tcp         *tcpMetrics
	inFlight    atomic.Int64
	misdirected atomic.Uint64 // 421 responses of nodes
	retries     atomic.Uint64 // requests sent again after a failed dial or a 421
	breakerOpen atomic.Uint64 // requests refused because their node is marked as failed
}

// proxyProblems are the codes of the proxy's own responses.
var proxyProblems = []api.Code{
	api.CodeNoKey, api.CodeBadKey, api.CodeBadRequest, api.CodeHeaderTooLarge, api.CodeTooLarge, api.CodeUpgrade, api.CodeConnect,
	api.CodeNoRing, api.CodeSlotUnassigned, api.CodeSlotMoving, api.CodeOwnerDown, api.CodeOwnerFailed, api.CodeOwnerTimeout,
	api.CodeDraining, api.CodeTooSlow, api.CodeTooManyConnections, api.CodeClientGone, api.CodeOverloaded, api.CodeLoop,
	api.CodeOutcomeUnknown, api.CodeNoRoute, api.CodeAmbiguousPath, api.CodeSessionGone, api.CodeSessionUnknown,
}

func newMetrics(h *Handler) *metrics {
	m := &metrics{Values: processmetrics.Values{Registry: prometheus.NewRegistry()}, problems: make(map[api.Code]prometheus.Counter)}
	requests := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "stead_proxy_requests_total",
		Help: "Requests by class of status and, if the proxy generated the response, problem code.",
	}, []string{"code", "problem"})
	for i, class := range nodestats.StatusClasses {
		m.relayed[i] = requests.WithLabelValues(class, "")
	}
	for _, code := range proxyProblems {
		m.problems[code] = requests.WithLabelValues(nodestats.StatusClasses[api.Codes[code].Status/100], string(code))
	}
	m.seconds = prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:    "stead_proxy_request_duration_seconds",
		Help:    "Time from the request's head to the end of the response.",
		Buckets: []float64{.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10},
	})
	m.MustRegister(requests, m.seconds, h.Nodes)
	m.tcp = newTCPMetrics(m.Values)
	m.register(h)
	return m
}

// countResponse counts a node's response.
func (m *metrics) countResponse(status int) {
	if class := status / 100; 1 <= class && class <= 5 {
		m.relayed[class].Inc()
		return
	}
	m.relayed[0].Inc()
}

// countProblem counts a response of the proxy itself.
func (m *metrics) countProblem(code api.Code) {
	if counter, known := m.problems[code]; known {
		counter.Inc()
		return
	}
	m.relayed[0].Inc()
}

// register registers the metrics whose values are kept elsewhere in the service.
func (m *metrics) register(h *Handler) {
	m.registerUpstream(h)
	m.registerMux(h)
	m.registerRing(h.Routes)
	m.Counter("stead_proxy_tunnels_total", "Connections that changed to another protocol, such as WebSocket, or reached a node from --tcp-listen.", &h.tunnels.total)
	m.Counter("stead_proxy_tunnels_moved_total", "Tunnels closed because their slot moved.", &h.tunnels.moved)
	m.Gauge("stead_proxy_tunnels", "Open tunnels: connections that changed to another protocol, and those of --tcp-listen.", h.tunnels.count)
	m.Gauge("stead_proxy_requests_in_flight", "Requests in flight.", func() float64 { return float64(m.inFlight.Load()) })
}

func (m *metrics) registerUpstream(h *Handler) {
	stats := &h.Transports.H1.Stats
	m.Counter("stead_proxy_upstream_connects_total", "Connections made to nodes.", &stats.Connects)
	m.Counter("stead_proxy_upstream_connect_failures_total", "Connections to nodes that failed.", &stats.ConnectFailures)
	m.Counter("stead_proxy_upstream_reuses_total", "Requests sent over a reused connection.", &stats.Reuses)
	m.Counter("stead_proxy_upstream_discards_total", "Idle connections to nodes that were closed, or had unexpected data on them.", &stats.Discards)
	m.Counter("stead_proxy_upstream_retries_total", "Requests sent again, over a new connection or to another node.", &stats.Retries, &m.retries)
	m.Counter("stead_proxy_upstream_moved_total", "Responses 421 of nodes (misdirected): they do not hold the slot.", &m.misdirected)
	m.Counter("stead_proxy_upstream_given_up_requests_total", "Requests refused at once because their node is marked as failed.", &m.breakerOpen)
	m.Gauge("stead_proxy_upstream_given_up_nodes", "Nodes marked as failed because they accept no connections; one request at a time tries them.", func() float64 {
		return float64(len(h.Health.Breakers.OpenNodes()))
	})
}

func (m *metrics) registerMux(h *Handler) {
	if h.Transports.Mux == nil {
		return
	}
	stats := &h.Transports.Mux.Stats
	m.Counter("stead_proxy_mux_requests_total", "Requests sent to nodes over shared connections.", &stats.Requests)
	m.Counter("stead_proxy_mux_repeats_total", "Requests sent again over HTTP/1.1 because a shared connection broke or the node refused them.", &stats.Retries)
	m.Counter("stead_proxy_mux_connects_total", "Shared connections made to nodes.", &stats.Connects)
	m.Counter("stead_proxy_mux_declines_total", "Offers of a shared connection that a node declined by responding in HTTP/1.1.", &stats.Declines)
	m.Counter("stead_proxy_mux_failures_total", "Offers of a shared connection that got no response.", &stats.Failures)
	m.Gauge("stead_proxy_mux_connections", "Open shared connections to nodes.", func() float64 { return float64(stats.Open.Load()) })
}

func (m *metrics) registerRing(routes *routing.Follower) {
	of := func(value func(*routing.Ring) float64) func() float64 {
		return func() float64 {
			if ring := routes.Ring(); ring != nil {
				return value(ring)
			}
			return 0
		}
	}
	m.Gauge("stead_proxy_ring_version", "Version number of the current ring; 0 before the first.", of(func(ring *routing.Ring) float64 {
		return float64(ring.Version().Number)
	}))
	m.Gauge("stead_proxy_ring_generation", "Generation of the current ring; 0 before the first.", of(func(ring *routing.Ring) float64 {
		return float64(ring.Version().Generation)
	}))
	m.Gauge("stead_proxy_ring_age_seconds", "Time since the current ring was applied.", of(func(ring *routing.Ring) float64 {
		return time.Since(ring.Since).Seconds()
	}))
	m.Flag("stead_proxy_ring_refused", "1 while the newest ring is refused, for example because of its key rules.", func() bool {
		return routes.Nack() != ""
	})
}

// Gatherer returns the metrics of the service. They have no label with its name.
func (h *Handler) Gatherer() prometheus.Gatherer { return h.metrics.Registry }
