package kv

import (
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/processmetrics"
	"github.com/stead-io/stead/nodesvc/collector"
	"github.com/stead-io/stead/nodesvc/internal/node"
)

// metrics is what GET /metrics shows.
type metrics struct {
	registry *prometheus.Registry
	requests *prometheus.CounterVec
	seconds  *prometheus.HistogramVec
}

func newMetrics(node *node.Node, certificate *transport.TLS) *metrics {
	m := &metrics{
		registry: collector.Registry(node),
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "stead_kv_requests_total", Help: "Requests by method and status.",
		}, []string{"method", "status"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "stead_kv_request_seconds", Help: "Time from the request's headers to the end of the response.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 4, 9),
		}, []string{"method"}),
	}
	m.registry.MustRegister(m.requests, m.seconds)
	m.registry.MustRegister(processmetrics.Certificate(certificate)...)
	return m
}

func (m *metrics) handler() http.Handler {
	return promhttp.HandlerFor(m.registry, promhttp.HandlerOpts{})
}

// observe counts and times the requests that next handles.
func (m *metrics) observe(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		began := time.Now()
		recorder := &statusRecorder{ResponseWriter: w, status: http.StatusOK}
		defer func() {
			method := methodLabel(r.Method)
			m.requests.WithLabelValues(method, strconv.Itoa(recorder.status)).Inc()
			m.seconds.WithLabelValues(method).Observe(time.Since(began).Seconds())
		}()
		next.ServeHTTP(recorder, r)
	})
}

// methodLabel returns the label of a method. Unknown methods share one, so that clients cannot create labels.
func methodLabel(method string) string {
	switch method {
	case http.MethodGet, http.MethodHead, http.MethodPut, http.MethodDelete:
		return method
	default:
		return "other"
	}
}

// statusRecorder records the status of a response.
type statusRecorder struct {
	http.ResponseWriter
	status int
}

func (w *statusRecorder) WriteHeader(status int) {
	w.status = status
	w.ResponseWriter.WriteHeader(status)
}

// Unwrap returns the ResponseWriter that has the connection, for http.ResponseController.
func (w *statusRecorder) Unwrap() http.ResponseWriter { return w.ResponseWriter }
