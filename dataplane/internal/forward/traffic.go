package forward

import (
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/nodeconns"
	"github.com/stead-io/stead/dataplane/internal/nodestats"
	"github.com/stead-io/stead/dataplane/internal/traffic"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/http/wire"
)

// countTraffic counts a request that has ended, for the reports to the control plane. tried is the node that it was sent to last, or nil.
func (d *destination) countTraffic(tried *nodestats.Node, outcome traffic.Outcome) {
	reporter := d.handler.Traffic
	counters := &reporter.Elsewhere
	switch {
	case tried != nil:
		counters = &tried.Traffic
	case d.node.ID != "": // such as a node that is down
		counters = &d.handler.Nodes.Of(d.node.ID).Traffic
	}
	counters.Count(outcome)
	if key := d.headers.Key; key != nil {
		reporter.Busiest.Count(d.headers.Slot, key)
	}
}

func (w *responseWriter) outcome() traffic.Outcome {
	if w.problem == "" {
		switch {
		case w.bodyError != nil:
			return traffic.Failed
		case w.isSuspended:
			return traffic.Served
		case w.status >= 500:
			return traffic.NodeError
		case w.status >= 400:
			return traffic.Rejected
		}
		return traffic.Served
	}
	return outcomeOf(api.Code(w.problem))
}

// outcomeOf returns the outcome for a problem of the proxy itself.
func outcomeOf(code api.Code) traffic.Outcome {
	switch api.Codes[code].Status {
	case 502, 503, 504:
		return traffic.Failed
	default:
		return traffic.Abandoned
	}
}

// countTimeout counts an attempt that has failed, if it has timed out. The limit of a gRPC call is its client's choice, and may be too
// short for any node.
func (d *delivery) countTimeout(err error) {
	if nodeconns.FailureStage(err) == upstream.TimedOut && !d.response.callExpired() {
		d.nodeStats.Traffic.CountTimeout()
	}
}

// observeLatency records how long a node took until its response began, or until the proxy stopped waiting for it. It leaves out
// attempts whose time says nothing about the node: long-running ones, and those that the node did not process.
func (d *delivery) observeLatency(began time.Time, response upstream.Response, err error) {
	switch {
	case !d.longRunning.isCall && (d.longRunning.is || d.streamsBody()):
		return
	case err == nil && (d.route.isMisdirected(response.Head()) || isSuspended(response.Head())):
		return
	case err != nil && nodeconns.FailureStage(err) != upstream.TimedOut && nodeconns.FailureStage(err) != upstream.NodeDown:
		return
	}
	d.nodeStats.Traffic.Observe(time.Since(began))
}

// isSuspended reports whether a node has refused a request because its key is suspended or exceeds a limit. Every other node would do the same.
func isSuspended(head *wire.Response) bool {
	return (head.Status == 503 || head.Status == 507 || head.Status == 429) && steadField(&head.Head, api.HeaderSuspended) != nil
}

// streamsBody reports whether the node may have had to wait for the client to send the body.
func (d *delivery) streamsBody() bool {
	return d.request.Body != nil && (d.body.Length == wire.Chunked || d.body.Length > upstream.ShortBodyMax)
}

// enterNode counts the request as in flight at its node, until the request is sent to another one or ends.
func (d *delivery) enterNode() {
	stats := d.handler.Nodes.Of(d.route.node.ID)
	if d.nodeStats != stats {
		d.leaveNode()
		d.nodeStats = stats
		stats.InFlight.Add(1)
	}
	d.request.Stats = &stats.Transport
}

func (d *delivery) leaveNode() {
	if d.nodeStats == nil {
		return
	}
	if d.route.session.table != nil {
		d.nodeStats.Used.SetNow()
	}
	d.nodeStats.InFlight.Add(-1)
	d.nodeStats = nil
}
