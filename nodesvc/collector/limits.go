package collector

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/keys/limits"
)

var (
	limitedDesc = prometheus.NewDesc("stead_node_limited_total",
		"Requests that were refused because of their key: rate_limited, concurrency_limited, key_full, key_busy or key_suspended.", []string{"code"}, nil)
	saturatedDesc = describe("saturated", "1 while keys take turns, because the service is saturated.")
	waitingDesc   = describe("turns_waiting", "Requests that wait for their key's turn.")
	waitedDesc    = describe("turns_waited_total", "Requests that had to wait for their key's turn.")
)

func describeLimits(out chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{limitedDesc, saturatedDesc, waitingDesc, waitedDesc} {
		out <- desc
	}
}

func collectLimits(stats limits.Stats, out chan<- prometheus.Metric) {
	for code, count := range map[api.Code]uint64{
		api.CodeRateLimited: stats.Rate, api.CodeConcurrencyLimited: stats.Concurrency, api.CodeKeyFull: stats.Bytes,
		api.CodeKeyBusy: stats.Busy, api.CodeKeySuspended: stats.Suspended,
	} {
		out <- prometheus.MustNewConstMetric(limitedDesc, prometheus.CounterValue, float64(count), string(code))
	}
	saturated := 0.0
	if stats.Saturated {
		saturated = 1
	}
	out <- prometheus.MustNewConstMetric(saturatedDesc, prometheus.GaugeValue, saturated)
	out <- prometheus.MustNewConstMetric(waitingDesc, prometheus.GaugeValue, float64(stats.Waiting))
	out <- prometheus.MustNewConstMetric(waitedDesc, prometheus.CounterValue, float64(stats.Waited))
}
