// Package collector exports the metrics of a node to Prometheus.
//
//	registry := collector.Registry(node) // a *nodesvc.Node
//	mux.Handle("GET /metrics", node.Private(promhttp.HandlerFor(registry, promhttp.HandlerOpts{})))
//
// Without [nodesvc.Node.Private], the proxies' clients could read the metrics.
//
// It owns the names of the metrics. Package nodesvc counts, and does not import Prometheus, so services that use other metrics do not
// either.
package collector

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/stead-io/stead/internal/processmetrics"
	"github.com/stead-io/stead/nodesvc"
)

// Node has statistics. *nodesvc.Node implements it.
type Node interface{ Stats() nodesvc.Stats }

// New returns a collector of a node's metrics.
func New(node Node) prometheus.Collector { return counters{node} }

// Registry returns a registry with the metrics that every node has: its own, and those of the build, the Go runtime and the
// process.
func Registry(node Node) *prometheus.Registry {
	registry := processmetrics.NewRegistry()
	registry.MustRegister(New(node))
	return registry
}

type counters struct{ node Node }

var nodeMetrics = []struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	value func(nodesvc.Stats) float64
}{
	{describe("served_total", "Requests that the guard accepted."), prometheus.CounterValue,
		func(s nodesvc.Stats) float64 { return float64(s.Served) }},
	{describe("redirected_total", "Requests answered 421 (misdirected) because another node holds the slot."), prometheus.CounterValue,
		func(s nodesvc.Stats) float64 { return float64(s.Redirected) }},
	{describe("refused_total", "Requests that the guard answered with 4xx or 503."), prometheus.CounterValue,
		func(s nodesvc.Stats) float64 { return float64(s.Refused) }},
	{describe("direct_total", "Requests whose clients transfer the body directly, with another request."), prometheus.CounterValue,
		func(s nodesvc.Stats) float64 { return float64(s.Direct) }},
	{describe("unparked_total", "Requests that did not wait for a newer ring because too many were waiting already."), prometheus.CounterValue,
		func(s nodesvc.Stats) float64 { return float64(s.Unparked) }},
	{describe("parked", "Requests that wait for a slot or a newer ring."), prometheus.GaugeValue,
		func(s nodesvc.Stats) float64 { return float64(s.Parked) }},
	{describe("slots", "Slots that the node is primary of."), prometheus.GaugeValue,
		func(s nodesvc.Stats) float64 { return float64(s.Slots) }},
	{describe("ring_version", "Number of the ring version that the node uses."), prometheus.GaugeValue,
		func(s nodesvc.Stats) float64 { return float64(s.RingVersion) }},
	{describe("registrations_total", "Registrations that the control plane accepted."), prometheus.CounterValue,
		func(s nodesvc.Stats) float64 { return float64(s.Registrations) }},
	{describe("beats_total", "Beats that the control plane accepted."), prometheus.CounterValue,
		func(s nodesvc.Stats) float64 { return float64(s.Beats) }},
	{describe("beat_failures_total", "Beats that the control plane did not accept."), prometheus.CounterValue,
		func(s nodesvc.Stats) float64 { return float64(s.BeatFailures) }},
	{describe("peer_received_bytes_total", "Bytes received from other nodes: records, copies of slots, and protocol overhead."), prometheus.CounterValue,
		func(s nodesvc.Stats) float64 { return float64(s.PeerBytesIn) }},
	{describe("peer_sent_bytes_total", "Bytes sent to other nodes."), prometheus.CounterValue,
		func(s nodesvc.Stats) float64 { return float64(s.PeerBytesOut) }},
	{describe("canary_seconds", "Duration of the last test write to the disk, or of the current one so far."), prometheus.GaugeValue,
		func(s nodesvc.Stats) float64 { return s.Canary.Seconds() }},
}

func describe(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("stead_node_"+name, help, nil, nil)
}

// Describe implements prometheus.Collector.
func (counters) Describe(out chan<- *prometheus.Desc) {
	for _, metric := range nodeMetrics {
		out <- metric.desc
	}
	for _, metric := range slotMetrics {
		out <- metric.desc
	}
	out <- freezeDesc
	describeAlarms(out)
	describeChecks(out)
	describeLimits(out)
}

// Collect implements prometheus.Collector. The metrics of replication are there once the node has opened its slots.
func (c counters) Collect(out chan<- prometheus.Metric) {
	stats := c.node.Stats()
	if stats.Replication != nil {
		collectSlots(stats, out)
		collectChecks(stats, out)
	}
	if stats.Alarms != nil {
		collectAlarms(stats.Alarms, out)
	}
	collectLimits(stats.Limits, out)
	for _, metric := range nodeMetrics {
		out <- prometheus.MustNewConstMetric(metric.desc, metric.kind, metric.value(stats))
	}
}
