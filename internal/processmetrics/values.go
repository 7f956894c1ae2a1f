package processmetrics

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

// Values is a registry for metrics whose values are kept elsewhere.
type Values struct{ *prometheus.Registry }

// Counter registers a counter that is the sum of the values.
func (v Values) Counter(name, help string, values ...*atomic.Uint64) {
	v.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() (sum float64) {
		for _, value := range values {
			sum += float64(value.Load())
		}
		return sum
	}))
}

// Gauge registers a gauge.
func (v Values) Gauge(name, help string, value func() float64) {
	v.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value))
}

// Flag registers a gauge that is 1 while a condition holds, and otherwise 0.
func (v Values) Flag(name, help string, holds func() bool) {
	v.Gauge(name, help, func() float64 {
		if holds() {
			return 1
		}
		return 0
	})
}
