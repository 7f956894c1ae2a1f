package httpapi

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/stead-io/stead/api/transport"
)

var trafficSlow = prometheus.NewDesc("stead_traffic_slow",
	"1 if the node or proxy has paused again and again in the last minute; only the leader knows.", []string{"role", "id"}, nil)

// trafficCollector exports which nodes and proxies are slow.
type trafficCollector struct{ control Control }

// Describe implements prometheus.Collector.
func (trafficCollector) Describe(out chan<- *prometheus.Desc) { out <- trafficSlow }

// Collect implements prometheus.Collector.
func (c trafficCollector) Collect(out chan<- prometheus.Metric) {
	traffic, problem := c.control.Beats.Traffic(time.Minute, time.Now())
	if problem != nil {
		return
	}
	export := func(role transport.Role, id, slow string) {
		value := 0.0
		if slow != "" {
			value = 1
		}
		out <- prometheus.MustNewConstMetric(trafficSlow, prometheus.GaugeValue, value, string(role), id)
	}
	for _, node := range traffic.Nodes {
		export(transport.RoleNode, string(node.ID), node.Slow)
	}
	for _, proxy := range traffic.Proxies {
		export(transport.RoleProxy, string(proxy.ID), proxy.Slow)
	}
}
