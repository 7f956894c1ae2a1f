// Package nodestats counts what a proxy's requests to each node of one service have come to, and exports that to Prometheus.
//
// It judges no node: see package nodehealth. Counting takes no lock while the nodes of the ring stay the same.
package nodestats

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/traffic"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/routing"
)

// nodeBuckets are the histogram's upper bounds. They are fewer than those for all requests, because each node has its own
// series.
var nodeBuckets = [...]time.Duration{
	time.Millisecond, 5 * time.Millisecond, 25 * time.Millisecond, 100 * time.Millisecond, 500 * time.Millisecond, 2500 * time.Millisecond, 10 * time.Second,
}

// The metrics by node.
var (
	nodeRequests    = nodeDesc("requests_total", "Requests sent to a node, by class of status; none: the node did not respond.", "code")
	nodeSeconds     = nodeDesc("request_duration_seconds", "Time from the request's head to the end of the node's response.")
	nodeInFlight    = nodeDesc("requests_in_flight", "Requests in flight at a node.")
	nodeMisdirected = nodeDesc("moved_total", "Responses 421 of a node (misdirected): it does not hold the slot.")
	nodeRetries     = nodeDesc("retries_total", "Requests sent again because a node could not be reached, closed the connection, or does not hold the slot.")
	nodeConnects    = nodeDesc("connects_total", "Connections made to a node, including shared ones.")
	nodeFailures    = nodeDesc("connect_failures_total", "Connections to a node that failed.")
	nodeReuses      = nodeDesc("reuses_total", "Requests sent to a node over a reused or shared connection.")
)

func nodeDesc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("stead_proxy_node_"+name, help, append([]string{"node"}, labels...), nil)
}

// Node are the values of one node's metrics.
type Node struct {
	responses   [len(StatusClasses)]atomic.Uint64 // by the first digit of their status; 0: no response
	Misdirected atomic.Uint64
	Retries     atomic.Uint64
	InFlight    atomic.Int64
	Used        Moment // when a request or tunnel last ended, in a service with sessions
	Transport   upstream.Stats
	Clock       upstream.NodeClock

	durations [len(nodeBuckets) + 1]atomic.Uint64
	total     atomic.Int64 // nanoseconds, of all durations

	Traffic traffic.Node
}

// CountAttempt counts an attempt; status is 0 if there was no response.
func (s *Node) CountAttempt(status int) {
	class := status / 100
	if class >= len(s.responses) {
		class = 0
	}
	s.responses[class].Add(1)
}

// Responded returns how many attempts have got a response, and how many of these were no error of the node.
func (s *Node) Responded() (count, successes uint64) {
	for class := 1; class < 5; class++ {
		successes += s.responses[class].Load()
	}
	return successes + s.responses[5].Load(), successes
}

// Observe records the duration of a request that the node responded to.
func (s *Node) Observe(duration time.Duration) {
	i := 0
	for i < len(nodeBuckets) && duration > nodeBuckets[i] {
		i++
	}
	s.durations[i].Add(1)
	s.total.Add(int64(duration))
}

// Metrics collects the metrics of the nodes in the current ring. When a node leaves the ring, its metrics are dropped.
type Metrics struct {
	currentRing func() *routing.Ring
	stats       atomic.Pointer[map[api.NodeID]*Node] // immutable
	mu          sync.Mutex                           // serializes replacing the map
}

func New(ring func() *routing.Ring) *Metrics {
	m := &Metrics{currentRing: ring}
	m.stats.Store(&map[api.NodeID]*Node{})
	return m
}

// Of returns the stats of a node.
func (m *Metrics) Of(id api.NodeID) *Node {
	if stats := (*m.stats.Load())[id]; stats != nil {
		return stats
	}
	return m.update(id)[id]
}

// update makes the map contain the nodes in the ring and the given ones, and no others.
func (m *Metrics) update(extra ...api.NodeID) map[api.NodeID]*Node {
	m.mu.Lock()
	defer m.mu.Unlock()
	old := *m.stats.Load()
	updated := make(map[api.NodeID]*Node, len(old))
	if ring := m.currentRing(); ring != nil {
		for _, node := range ring.View.Table.Nodes {
			updated[node.ID] = old[node.ID]
		}
	}
	delete(updated, "") // an unused index of the table
	for _, id := range extra {
		updated[id] = old[id]
	}
	for id, stats := range updated {
		if stats == nil {
			updated[id] = new(Node)
		}
	}
	if !maps.Equal(old, updated) {
		m.stats.Store(&updated)
	}
	return updated
}

// Describe implements prometheus.Collector.
func (m *Metrics) Describe(to chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{nodeRequests, nodeSeconds, nodeInFlight, nodeMisdirected, nodeRetries, nodeConnects, nodeFailures, nodeReuses} {
		to <- desc
	}
}

// Collect implements prometheus.Collector.
func (m *Metrics) Collect(to chan<- prometheus.Metric) {
	for id, stats := range m.update() {
		stats.collect(to, string(id))
	}
}

func (s *Node) collect(to chan<- prometheus.Metric, node string) {
	counter := func(desc *prometheus.Desc, value uint64, labels ...string) {
		to <- prometheus.MustNewConstMetric(desc, prometheus.CounterValue, float64(value), append([]string{node}, labels...)...)
	}
	counter(nodeRequests, s.responses[0].Load(), "none")
	for class := 2; class < len(s.responses); class++ {
		counter(nodeRequests, s.responses[class].Load(), StatusClasses[class])
	}
	counter(nodeMisdirected, s.Misdirected.Load())
	counter(nodeRetries, s.Retries.Load()+s.Transport.Retries.Load())
	counter(nodeConnects, s.Transport.Connects.Load())
	counter(nodeFailures, s.Transport.ConnectFailures.Load())
	counter(nodeReuses, s.Transport.Reuses.Load())
	to <- prometheus.MustNewConstMetric(nodeInFlight, prometheus.GaugeValue, float64(s.InFlight.Load()), node)

	buckets, count := make(map[float64]uint64, len(nodeBuckets)), uint64(0)
	for i, bound := range nodeBuckets {
		count += s.durations[i].Load()
		buckets[bound.Seconds()] = count
	}
	count += s.durations[len(nodeBuckets)].Load()
	to <- prometheus.MustNewConstHistogram(nodeSeconds, count, time.Duration(s.total.Load()).Seconds(), buckets, node)
}

// Traffic iterates over the nodes' counters for the reports.
func (m *Metrics) Traffic(yield func(api.NodeID, *traffic.Node) bool) {
	for id, stats := range *m.stats.Load() {
		if !yield(id, &stats.Traffic) {
			return
		}
	}
}

// StatusClasses are label values by the first digit of a status.
var StatusClasses = [6]string{0: "other", 1: "1xx", 2: "2xx", 3: "3xx", 4: "4xx", 5: "5xx"}
