package dataplane

import (
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/inbound"
	"github.com/stead-io/stead/internal/processmetrics"
	"github.com/stead-io/stead/internal/routing"
)

// metrics are the proxy's metrics, except for those by node (see nodeMetrics). A new one is a field here, or a value that
// is counted elsewhere, and a line in register. The counters that requests update are looked up in advance.
type metrics struct {
	registry    *prometheus.Registry
	relayed     [6]prometheus.Counter // responses of nodes, by the first digit of their status
	problems    map[api.Code]prometheus.Counter
	seconds     prometheus.Histogram
	nodes       *nodeMetrics
	inFlight    atomic.Int64
	misdirected atomic.Uint64 // 421 responses of nodes
	retries     atomic.Uint64 // requests sent again after a failed dial or a 421
	breakerOpen atomic.Uint64 // requests refused because their node is marked as failed

	floatingGained atomic.Uint64
}

// proxyProblems are the codes of the proxy's own responses.
var proxyProblems = []api.Code{
	api.CodeNoKey, api.CodeBadKey, api.CodeBadRequest, api.CodeHeaderTooLarge, api.CodeTooLarge, api.CodeUpgrade, api.CodeConnect,
	api.CodeNoRing, api.CodeSlotUnassigned, api.CodeSlotMoving, api.CodeOwnerDown, api.CodeOwnerFailed, api.CodeOwnerTimeout,
	api.CodeDraining, api.CodeTooSlow, api.CodeTooManyConnections, api.CodeClientGone, api.CodeOverloaded, api.CodeLoop,
	api.CodeOutcomeUnknown,
}

// statusClasses are label values by the first digit of a status.
var statusClasses = [6]string{0: "other", 1: "1xx", 2: "2xx", 3: "3xx", 4: "4xx", 5: "5xx"}

func newMetrics(p *Proxy) *metrics {
	m := &metrics{registry: processmetrics.NewRegistry(), problems: make(map[api.Code]prometheus.Counter), nodes: newNodeMetrics(p.routes.Ring)}
	requests := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "stead_proxy_requests_total",
		Help: "Requests by class of status and, if the proxy generated the response, problem code.",
	}, []string{"code", "problem"})
	for i, class := range statusClasses {
		m.relayed[i] = requests.WithLabelValues(class, "")
	}
	for _, code := range proxyProblems {
		m.problems[code] = requests.WithLabelValues(statusClasses[api.Codes[code].Status/100], string(code))
	}
	m.seconds = prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:    "stead_proxy_request_duration_seconds",
		Help:    "Time from the request's head to the end of the response.",
		Buckets: []float64{.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10},
	})
	m.registry.MustRegister(requests, m.seconds, m.nodes)
	m.register(p)
	return m
}

func (m *metrics) handler() http.Handler {
	return promhttp.HandlerFor(m.registry, promhttp.HandlerOpts{Registry: m.registry})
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

// register registers the metrics whose values are kept elsewhere in the proxy.
func (m *metrics) register(p *Proxy) {
	m.registerUpstream(p)
	m.registerMux(p)
	m.registerConfig(p)
	m.registerCertificates(p)
	m.registerRing(p.routes)
	m.counter("stead_proxy_unnamed_connections_total", "Connections from trusted proxies closed because no PROXY header arrived in time.", &p.missingHeaders)
	m.counter("stead_proxy_access_log_dropped_total", "Lines of the access log that were dropped because writing failed or did not keep up.", &p.access.dropped)
	m.counter("stead_proxy_trace_spans_exported_total", "Spans that the collector accepted.", p.tracer.Exported())
	m.counter("stead_proxy_trace_spans_dropped_total", "Spans that were dropped because too many waited or the collector did not accept them.", p.tracer.Dropped())
	m.counter("stead_proxy_tunnels_total", "Connections that changed to another protocol, such as WebSocket, or reached a node from --tcp-listen.", &p.tunnels.total)
	m.counter("stead_proxy_tunnels_moved_total", "Tunnels closed because their slot moved.", &p.tunnels.moved)
	m.gauge("stead_proxy_tunnels", "Open tunnels: connections that changed to another protocol, and those of --tcp-listen.", p.tunnels.count)
	m.gauge("stead_proxy_bodies_held_bytes", "Bytes of long request bodies that are buffered for retries.", func() float64 {
		return float64(p.handler.bodyBudget.Reserved())
	})
	m.gauge("stead_proxy_streams_held_bytes", "Bytes that are reserved for the windows of uploads in HTTP/2, and for long gRPC messages.", func() float64 {
		return float64(p.handler.streamBudget.Reserved())
	})
	m.counter("stead_proxy_floating_addresses_gained_total", "How often this proxy has got a floating address.", &m.floatingGained)
	m.gauge("stead_proxy_requests_in_flight", "Requests in flight.", func() float64 { return float64(m.inFlight.Load()) })
}

func (m *metrics) registerUpstream(p *Proxy) {
	stats := &p.transports.h1.Stats
	m.counter("stead_proxy_upstream_connects_total", "Connections made to nodes.", &stats.Connects)
	m.counter("stead_proxy_upstream_connect_failures_total", "Connections to nodes that failed.", &stats.ConnectFailures)
	m.counter("stead_proxy_upstream_reuses_total", "Requests sent over a reused connection.", &stats.Reuses)
	m.counter("stead_proxy_upstream_discards_total", "Idle connections to nodes that were closed, or had unexpected data on them.", &stats.Discards)
	m.counter("stead_proxy_upstream_retries_total", "Requests sent again, over a new connection or to another node.", &stats.Retries, &m.retries)
	m.counter("stead_proxy_upstream_moved_total", "Responses 421 of nodes (misdirected): they do not hold the slot.", &m.misdirected)
	m.counter("stead_proxy_upstream_given_up_requests_total", "Requests refused at once because their node is marked as failed.", &m.breakerOpen)
	m.gauge("stead_proxy_upstream_given_up_nodes", "Nodes marked as failed because they accept no connections; one request at a time tries them.", func() float64 {
		return float64(len(p.health.breakers.openNodes()))
	})
}

func (m *metrics) registerMux(p *Proxy) {
	if p.transports.mux == nil {
		return
	}
	stats := &p.transports.mux.Stats
	m.counter("stead_proxy_mux_requests_total", "Requests sent to nodes over shared connections.", &stats.Requests)
	m.counter("stead_proxy_mux_repeats_total", "Requests sent again over HTTP/1.1 because a shared connection broke or the node refused them.", &stats.Retries)
	m.counter("stead_proxy_mux_connects_total", "Shared connections made to nodes.", &stats.Connects)
	m.counter("stead_proxy_mux_declines_total", "Offers of a shared connection that a node declined by responding in HTTP/1.1.", &stats.Declines)
	m.counter("stead_proxy_mux_failures_total", "Offers of a shared connection that got no response.", &stats.Failures)
	m.gauge("stead_proxy_mux_connections", "Open shared connections to nodes.", func() float64 { return float64(stats.Open.Load()) })
}

func (m *metrics) registerConfig(p *Proxy) {
	m.gauge("stead_proxy_alarms_refused", "1 if the proxy refuses the requests of clients for alarms.", func() float64 {
		return boolValue(p.settings.current().RefuseAlarms)
	})
	m.gauge("stead_proxy_config_loaded_timestamp_seconds", "When the current configuration was loaded.", func() float64 {
		return float64(p.settings.status.show().Loaded.Unix())
	})
	m.gauge("stead_proxy_config_reload_refused", "1 while the configuration that was read last is refused and the previous one is active.", func() float64 {
		return boolValue(p.settings.status.show().Refused != "")
	})
}

func (m *metrics) registerCertificates(p *Proxy) {
	m.registry.MustRegister(processmetrics.Certificate(p.settings.initial.Security.TLS)...)
	if certificate := p.settings.initial.SecurityClients.Certificate; certificate != nil {
		m.gauge("stead_proxy_client_certificate_expires_timestamp_seconds", "When the certificate for clients expires.", func() float64 {
			return float64(certificate.Expires().Unix())
		})
	}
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
	m.gauge("stead_proxy_ring_version", "Version number of the current ring; 0 before the first.", of(func(ring *routing.Ring) float64 {
		return float64(ring.Version().Number)
	}))
	m.gauge("stead_proxy_ring_generation", "Generation of the current ring; 0 before the first.", of(func(ring *routing.Ring) float64 {
		return float64(ring.Version().Generation)
	}))
	m.gauge("stead_proxy_ring_age_seconds", "Time since the current ring was applied.", of(func(ring *routing.Ring) float64 {
		return time.Since(ring.Since).Seconds()
	}))
	m.gauge("stead_proxy_ring_refused", "1 while the newest ring is refused, for example because of its key rules.", func() float64 {
		return boolValue(routes.Nack() != "")
	})
}

// registerClients registers the metrics of the server for clients, which starts after the others.
func (m *metrics) registerClients(server *inbound.Server, encrypted bool) {
	m.gauge("stead_proxy_connections", "Open client connections, including idle ones and tunnels.", func() float64 { return float64(server.Clients()) })
	m.counter("stead_proxy_connections_turned_away_total", "Client connections closed because of the limit --connections.", &server.TurnedAway)
	if encrypted {
		m.counter("stead_proxy_tls_handshakes_failed_total", "Client connections whose TLS handshake failed.", &server.HandshakesFailed)
	}
}

// counter registers a counter that is the sum of the values.
func (m *metrics) counter(name, help string, values ...*atomic.Uint64) {
	m.registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() (sum float64) {
		for _, value := range values {
			sum += float64(value.Load())
		}
		return sum
	}))
}

func (m *metrics) gauge(name, help string, value func() float64) {
	m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value))
}

func boolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
