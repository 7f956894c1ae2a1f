package api

import "time"

// Limits of a TrafficReport.
const (
	// TrafficInterval is the time between two reports of a proxy.
	TrafficInterval = 2 * time.Second
	// TrafficNodesMax is how many nodes a report has, at most. The requests of the others are in a later one.
	TrafficNodesMax = 500
	// TrafficBusiestMax is how many slots, and how many keys, a report has at most.
	TrafficBusiestMax = 50
)

// TrafficReport is what a proxy has counted since its previous report.
type TrafficReport struct {
	// Period is the time in which the proxy counted. Age is how long ago it ended, if the report could not be sent at once.
	Period Duration `json:"period"`
	Age    Duration `json:"age,omitempty"`
	// Nodes has the requests by node. Elsewhere counts those for which the proxy chose no node, such as invalid ones.
	Nodes     []NodeRequests `json:"nodes,omitempty"`
	Elsewhere RequestCounts  `json:"elsewhere,omitzero"`
	// Slots and Keys are the busiest ones. Their counts are estimates from samples if there are many requests.
	Slots []SlotRequests `json:"slots,omitempty"`
	Keys  []KeyRequests  `json:"keys,omitempty"`
}

// RequestCounts counts requests of clients.
type RequestCounts struct {
	Requests uint64 `json:"requests,omitempty"`
	// Errors counts requests to which the proxy itself responded with 502, 503 or 504.
	Errors uint64 `json:"errors,omitempty"`
	// NodeErrors counts responses of nodes with a status of 500 or higher.
	NodeErrors uint64 `json:"node_errors,omitempty"`
	// Rejected counts responses of nodes with a status of 4xx.
	Rejected uint64 `json:"rejected,omitempty"`
}

// NodeRequests counts the requests for one node.
type NodeRequests struct {
	Node NodeID `json:"node"`
	RequestCounts
	// Latencies is the time from sending a request to a node until the response began. Long-running requests, and those whose
	// body was still being received, are left out.
	Latencies Latencies `json:"latencies,omitempty"`
	// Timeouts counts the attempts to which the node did not respond within the proxy's time limits. Abandoned counts the requests that
	// ended without a response because of their clients.
	Timeouts  uint64 `json:"timeouts,omitempty"`
	Abandoned uint64 `json:"abandoned,omitempty"`
}

// SlotRequests counts the requests for one slot.
type SlotRequests struct {
	Slot     Slot   `json:"slot"`
	Requests uint64 `json:"requests"`
}

// KeyRequests counts the requests for one key.
type KeyRequests struct {
	Key      string `json:"key"` // percent-encoded, as in HeaderKey
	Slot     Slot   `json:"slot"`
	Requests uint64 `json:"requests"`
}

// TrafficWindows are the times over which the leader sums up the traffic, shortest first.
var TrafficWindows = []time.Duration{10 * time.Second, time.Minute, 10 * time.Minute}

// Traffic is the response to GET /v1/traffic: the requests through all proxies in a recent window of time. All rates are per
// second.
type Traffic struct {
	Window Duration `json:"window"`
	// Measured is the part of the window for which there are reports. It is shorter than the window after a change of the leader.
	Measured Duration `json:"measured"`
	TrafficRates
	Nodes   []NodeTraffic  `json:"nodes"`
	Proxies []ProxyTraffic `json:"proxies"`
	// Slots and Keys are the busiest ones, the busiest first. Only operators get keys.
	Slots []SlotTraffic `json:"slots"`
	Keys  []KeyTraffic  `json:"keys,omitempty"`
}

// TrafficRates describes requests in a window of time.
type TrafficRates struct {
	Rate float64 `json:"rate"` // requests
	// Errors are responses with a status of 500 or higher. NodeErrors is the part of them that came from nodes; the others
	// are from proxies that got no response.
	Errors     float64 `json:"errors"`
	NodeErrors float64 `json:"node_errors"`
	// P50 and P99 are how long half and 99 % of the requests waited for a node's response at most, in milliseconds; 0: no
	// request was measured.
	P50 float64 `json:"p50"`
	P99 float64 `json:"p99"`
}

// NodeTraffic describes the requests for one node.
type NodeTraffic struct {
	ID NodeID `json:"id"`
	TrafficRates
	// Slow says for how long the node pauses, if it does so often and much more than the others.
	Slow string `json:"slow,omitempty"`
	// Failing says how many of the node's responses are errors, or that its requests time out; empty if the node works.
	Failing string `json:"failing,omitempty"`
	// Timeouts is how many requests have timed out since the node's last response.
	Timeouts uint64 `json:"timeouts,omitempty"`
}

// ProxyTraffic describes the requests through one proxy.
type ProxyTraffic struct {
	ID ProxyID `json:"id"`
	TrafficRates
	// Slow says for how long the proxy pauses, if it does so often and much more than the others.
	Slow string `json:"slow,omitempty"`
}

// SlotTraffic is the rate of requests for one slot.
type SlotTraffic struct {
	Slot Slot    `json:"slot"`
	Node NodeID  `json:"node,omitempty"` // its primary
	Rate float64 `json:"rate"`
}

// KeyTraffic is the rate of requests for one key.
type KeyTraffic struct {
	Key  string  `json:"key"` // percent-encoded, as in HeaderKey
	Slot Slot    `json:"slot"`
	Node NodeID  `json:"node,omitempty"` // the slot's primary
	Rate float64 `json:"rate"`
}
