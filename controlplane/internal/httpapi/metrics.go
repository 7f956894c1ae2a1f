package httpapi

import (
	"cmp"
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/processmetrics"
)

// memberMetrics are those that a member has once. They have their own registry, so that several members can run in one process.
type memberMetrics struct {
	member   *prometheus.Registry
	requests *prometheus.CounterVec
	duration *prometheus.HistogramVec
}

// metrics are those of one service.
type metrics struct {
	*memberMetrics
	registry *prometheus.Registry
	verdicts *prometheus.CounterVec
}

func newMemberMetrics(control Control, others []prometheus.Collector) *memberMetrics {
	m := &memberMetrics{
		member: processmetrics.NewRegistry(),
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "stead_control_requests_total", Help: "Requests to the control API by route, method and status.",
		}, []string{"route", "method", "status"}),
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "stead_control_request_duration_seconds", Help: "Response time by route and status, without long-polls.",
			Buckets: prometheus.ExponentialBuckets(0.0005, 2, 14),
		}, []string{"route", "status"}),
	}
	m.member.MustRegister(m.requests, m.duration, stateCollector{control: control, gauges: memberGauges}, floatingCollector{control}, contactCollector{control})
	m.member.MustRegister(others...)
	m.registerSnapshots(control)
	return m
}

func (m *metrics) registerService(control Control, ring, slots *fanout, others []prometheus.Collector) {
	m.registry = prometheus.NewRegistry()
	m.verdicts = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "stead_control_proposals_total", Help: "Slot configurations that nodes proposed to this leader, by kind and result: accepted, or the reason for the refusal.",
	}, []string{"kind", "verdict"})
	for kind := range nodeKinds {
		m.verdicts.WithLabelValues(kind.String(), proposalAccepted)
	}
	m.registry.MustRegister(m.verdicts, stateCollector{control, serviceGauges, ring, slots}, trafficCollector{control}, problemCollector{control})
	m.registry.MustRegister(others...)
}

// alone returns the metrics of the member and of this service, as if there were no others.
func (m *metrics) alone() prometheus.Gatherer { return prometheus.Gatherers{m.member, m.registry} }

// showMetrics answers GET /metrics. With several services, each series of a service has its name in a label.
func (s *Server) showMetrics(w http.ResponseWriter, r *http.Request) {
	if problem := s.checkCaller(r); problem != nil {
		writeProblem(w, problem)
		return
	}
	shown := s.metrics.alone()
	if all := s.all(); len(all) > 1 && !hasChosen(r) && !isFromNode(r) {
		labelled := prometheus.Gatherers{s.metrics.member}
		for _, server := range all {
			labelled = append(labelled, processmetrics.WithLabel(server.metrics.registry, "service", server.label()))
		}
		shown = labelled
	}
	promhttp.HandlerFor(shown, promhttp.HandlerOpts{}).ServeHTTP(w, r)
}

// registerSnapshots adds the metrics of scheduled snapshots.
func (m *memberMetrics) registerSnapshots(control Control) {
	m.member.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "stead_snapshot_saved_timestamp_seconds", Help: "When this member last saved a scheduled snapshot of the control plane; 0: not yet.",
		}, func() float64 {
			if saved := control.Health.Snapshots().Saved; !saved.IsZero() {
				return float64(saved.Unix())
			}
			return 0
		}),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "stead_snapshot_failures_total", Help: "Scheduled snapshots of the control plane that this member could not save.",
		}, func() float64 { return float64(control.Health.Snapshots().Failures) }),
	)
}

// proposalAccepted is the label of accepted proposals.
const proposalAccepted = "accepted"

// countVerdicts counts proposals by kind and result. The handler has checked the kinds, so there are few labels.
func (m *metrics) countVerdicts(proposals []api.SlotProposal, verdicts []api.ProposalResult) {
	for i, verdict := range verdicts {
		m.verdicts.WithLabelValues(proposals[i].Kind, cmp.Or(verdict.Refusal, proposalAccepted)).Inc()
	}
}

func asNumber(yes bool) float64 {
	if yes {
		return 1
	}
	return 0
}

func (m *metrics) measure(route string, next http.Handler) http.Handler {
	waits := route == "/v1/ring" || route == "/v1/roster" || route == "/v1/events" || route == overviewPath || route == slotsPath
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		recorder := &statusRecorder{ResponseWriter: w, status: http.StatusOK, timeout: responseTimeout(route)}
		_ = http.NewResponseController(w).SetWriteDeadline(time.Time{}) // of the previous response
		start := time.Now()
		next.ServeHTTP(recorder, r)
		status := strconv.Itoa(recorder.status)
		m.requests.WithLabelValues(route, r.Method, status).Inc()
		if !waits {
			m.duration.WithLabelValues(route, status).Observe(time.Since(start).Seconds())
		}
	})
}

// responseWriteTimeout is how long writing a response may take. Then the connection of a client that does not read is closed.
const responseWriteTimeout = 15 * time.Second

// statusRecorder records the status of a response, and limits the time that writing it takes.
type statusRecorder struct {
	http.ResponseWriter
	status  int
	written bool
	timeout time.Duration
}

func (r *statusRecorder) WriteHeader(status int) {
	r.status, r.written = status, true
	_ = http.NewResponseController(r.ResponseWriter).SetWriteDeadline(time.Now().Add(r.timeout))
	r.ResponseWriter.WriteHeader(status)
}

func (r *statusRecorder) Write(p []byte) (int, error) {
	if !r.written {
		r.WriteHeader(http.StatusOK)
	}
	return r.ResponseWriter.Write(p)
}

func (r *statusRecorder) Unwrap() http.ResponseWriter { return r.ResponseWriter }
