package cuts

import (
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// Only the leader checks a static node. If the leader cannot connect to one, the cut may be its own, so it asks the proxies.

// Testimony is what the proxies say about a node to which the leader cannot connect.
type Testimony uint8

const (
	// Unconfirmed means that nothing shows that the node serves.
	Unconfirmed Testimony = iota
	// Awaited means that the proxies have not answered yet.
	Awaited
	// Serves means that the node's server responds to at least half of the proxies.
	Serves
)

// RecordCheck records whether the leader's last health check could not connect to a node.
func (w *Watch) RecordCheck(id api.NodeID, isUnreachable bool, now time.Time) {
	switch node := w.nodes[id]; {
	case node == nil:
	case !isUnreachable:
		node.unreachableSince = time.Time{}
	case node.unreachableSince.IsZero():
		node.unreachableSince = now
	}
}

// unreachable returns the nodes about which the leader needs the proxies' testimony.
func (w *Watch) unreachable() (ids []api.NodeID) {
	for _, node := range w.listed {
		if !node.unreachableSince.IsZero() && !node.IsDown {
			ids = append(ids, node.ID)
		}
	}
	return ids
}

// Testimony returns what the proxies say about a node to which the leader cannot connect. One proxy whose connection was refused confirms
// that its process has ended. Proxies that are silent are awaited for proxyReportMax after the cut, or after their last word for the node.
func (w *Watch) Testimony(id api.NodeID, now time.Time) Testimony {
	node := w.nodes[id]
	if node == nil || node.unreachableSince.IsZero() {
		return Unconfirmed
	}
	witnesses, served, unreached := 0, 0, 0
	for _, proxy := range w.proxies {
		if !proxy.isOnTime(now) {
			continue
		}
		if slices.ContainsFunc(proxy.troubles, func(trouble api.NodeErrors) bool { return trouble.Node == id && trouble.Refused }) {
			return Unconfirmed
		}
		witnesses++
		if _, isUnreached := proxy.unreached[id]; isUnreached {
			unreached++
		} else if slices.Contains(proxy.served, id) {
			served++
		}
	}
	isPaused := now.Sub(w.updated) > BeatGapMax
	hasNoProxies := len(w.proxies) == 0 && now.Sub(w.began) >= proxyReportMax
	switch {
	case served > 0 && 2*served >= witnesses:
		node.vouchedFor = now
		return Serves
	case 2*unreached > witnesses || hasNoProxies:
		return Unconfirmed
	case !isPaused && now.Sub(latest(node.unreachableSince, node.vouchedFor, w.resumed)) >= proxyReportMax:
		return Unconfirmed
	default:
		return Awaited
	}
}
