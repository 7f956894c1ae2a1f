package httpapi

import (
	"cmp"
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/processmetrics"
)

// metrics has its own registry, so that several members can run in one process.
type metrics struct {
	registry *prometheus.Registry
	requests *prometheus.CounterVec
	duration *prometheus.HistogramVec
	verdicts *prometheus.CounterVec
}

func newMetrics(control Control, fanout, slots *fanout, certificateExpires func() time.Time) *metrics {
	m := &metrics{
		registry: processmetrics.NewRegistry(),
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "stead_control_requests_total", Help: "Requests to the control API by route, method and status.",
		}, []string{"route", "method", "status"}),
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "stead_control_request_duration_seconds", Help: "Response time by route and status, without long-polls.",
			Buckets: prometheus.ExponentialBuckets(0.0005, 2, 14),
		}, []string{"route", "status"}),
	}
	m.verdicts = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "stead_control_proposals_total", Help: "Slot configurations that nodes proposed to this leader, by kind and result: accepted, or the reason for the refusal.",
	}, []string{"kind", "verdict"})
	for kind := range nodeKinds {
		m.verdicts.WithLabelValues(kind.String(), proposalAccepted)
	}
	m.registry.MustRegister(m.requests, m.duration, m.verdicts, stateCollector{control, fanout, slots}, floatingCollector{control}, trafficCollector{control}, problemCollector{control})
	m.registerSnapshots(control)
	if certificateExpires != nil {
		m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "stead_certificate_expires_timestamp_seconds", Help: "When this process's certificate expires.",
		}, func() float64 { return float64(certificateExpires().Unix()) }))
	}
	return m
}

// registerSnapshots adds the metrics of scheduled snapshots.
func (m *metrics) registerSnapshots(control Control) {
	m.registry.MustRegister(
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
