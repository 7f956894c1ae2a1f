package doctor

import (
	"slices"

	"github.com/stead-io/stead/api"
)

// failedShareMin is the share of a node's requests from which on its errors are a failure, not a warning.
const failedShareMin = 0.25

// timeoutsToFail is from how many timeouts in a row on a node hangs. Fewer may be slow requests, and are a warning.
const timeoutsToFail = 3

// checkTraffic: no node responds with errors or hangs, no node or proxy keeps pausing, and no key is too heavy.
func checkTraffic(f *Facts, r *report) {
	reportStraySessions(f, r)
	traffic := f.Traffic
	if traffic == nil {
		r.ok("not known: there is no leader")
		return
	}
	for _, node := range traffic.Nodes {
		checkFailing(f, r, node)
		if node.Slow != "" {
			// The node pauses again and again, which Stead measures by late beats. The pauses add up to a tenth of the time, and to three
			// times as much as those of the other nodes. Latency does not count, because it depends on the node's tenants.
			r.warn("check CPU, disk and network of its machine, and its busiest keys (stead top)"+orDrain(f, node.ID),
				"node %s is slow: %s", node.ID, node.Slow)
		}
	}
	for _, proxy := range traffic.Proxies {
		if proxy.Slow != "" {
			// The proxy pauses again and again, by the same rule as for a node.
			r.warn("check CPU and network of its machine", "proxy %s is slow: %s", proxy.ID, proxy.Slow)
		}
	}
	heavy := checkHeavy(f, r)
	if traffic.Rate == 0 {
		r.ok("no proxy has reported a request to this leader in the last minute%s", heavy)
		return
	}
	r.ok("%.1f requests/s, %.1f errors/s, p99 %.1f ms; no node or proxy keeps pausing%s",
		traffic.Rate, traffic.Errors, traffic.P99, heavy)
}

// checkFailing reports a node that responds with errors, unless it is down or removed: then it gets no more requests.
func checkFailing(f *Facts, r *report, node api.NodeTraffic) {
	if _, up := addressOf(f, node.ID); node.Failing == "" || !up && f.Nodes != nil {
		return
	}
	if node.Timeouts > 0 {
		reportTimeouts(f, r, node)
		return
	}
	level := Warn
	if node.NodeErrors >= failedShareMin*node.Rate {
		level = Fail
	}
	advice := "read the logs of the node and its service, and check their version and settings"
	if drain := orDrain(f, node.ID); drain != "" {
		advice += drain + ", but not for the status 507, which a full key or another node's full disk can cause"
	}
	// At least 3 responses with a status of 500 or higher make up a quarter of the node's responses, or at least 10 make up 1 %. A node
	// also counts as failing if it responds mostly with 4xx while the other nodes do not. The finding is a failure if [failedShareMin] of
	// the responses are errors.
	r.add(level, advice, "node %s has responded with errors in the last minute: %s", node.ID, node.Failing)
}

// reportTimeouts names a node whose requests all time out, unless checkUnresponsive names the keys whose programs are the cause.
func reportTimeouts(f *Facts, r *report, node api.NodeTraffic) {
	isExplained := func(listed api.Node) bool { return listed.ID == node.ID && hasUnresponsiveKeys(listed) }
	if f.Nodes != nil && slices.ContainsFunc(f.Nodes.Nodes, isExplained) {
		return
	}
	level := Warn
	if node.Timeouts >= timeoutsToFail {
		level = Fail
	}
	advice := "check whether its service hangs, and whether large packets pass between the proxies and the node (MTU); " +
		"list requests that take long on purpose in the proxies' --long-running-paths"
	// A request has timed out in the last minute, and no other request has got a response around that time or since. The finding is a
	// failure after [timeoutsToFail] timeouts in a row.
	r.add(level, advice+orDrain(f, node.ID), "node %s is up, but does not respond: %s", node.ID, node.Failing)
}
