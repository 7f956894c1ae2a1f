// Package upgrade decides when the leader raises the cluster's level (watch.go), and which proxies are too old to take part (old.go).
//
// A higher level cannot be taken back, so it needs proof: every member, proxy and node of Stead has reported a build that supports it,
// none has reported an earlier build for a whole delay since, and the leader hears from all of them at that moment. The delay lets an
// operator go back to the earlier release. Servers that were registered by hand run no code of Stead, and do not count.
//
// The package is pure. Nothing of it is in the Raft log: a new leader continues from the roster, and begins again without one.
package upgrade

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// proxiesMax limits how many awaited proxies a Watch remembers. One is enough to hold the level up.
const proxiesMax = 256

// Node is a registered node that runs Stead's code.
type Node struct {
	ID      api.NodeID
	Session api.SessionID
	IsUp    bool
}

// Processes are those that the leader knows of now.
type Processes struct {
	Members []api.Member
	Nodes   []Node
	Proxies []api.RosterEntry
}

// Watch follows the builds of a cluster's processes, for one leader. It is not safe for concurrent use.
type Watch struct {
	level   int
	nodes   map[api.NodeID]nodeReport
	proxies map[api.ProxyID]int // the level in each one's last beat
	// awaited are the proxies that have not reported the level. The leader forgets a silent proxy, but it may still serve.
	awaited map[api.ProxyID]api.RosterEntry
	// fitSince names the moment from which no process has reported an earlier build; zero while one has. began is that moment by
	// this member's clock.
	fitSince, began time.Time
}

type nodeReport struct {
	session api.SessionID
	level   int
}

// NewWatch returns a Watch that waits for a level. known is from the last roster; began is its FitSince by this member's clock.
func NewWatch(level int, known api.RosterUpgrade, began time.Time) *Watch {
	w := &Watch{
		level: level, fitSince: known.FitSince, began: began,
		nodes: make(map[api.NodeID]nodeReport), proxies: make(map[api.ProxyID]int), awaited: make(map[api.ProxyID]api.RosterEntry),
	}
	for _, proxy := range known.Awaited {
		w.await(proxy.ID, proxy.Address)
	}
	return w
}

// RecordNode takes the level from a beat of a node of Stead.
func (w *Watch) RecordNode(id api.NodeID, session api.SessionID, level int) {
	w.nodes[id] = nodeReport{session, level}
	if level < w.level {
		w.fitSince = time.Time{}
	}
}

// RecordProxy takes the level from a proxy's beat. The proxy replaces any other that had its address.
func (w *Watch) RecordProxy(id api.ProxyID, beat api.ProxyBeat) {
	w.proxies[id] = beat.Level
	maps.DeleteFunc(w.awaited, func(other api.ProxyID, was api.RosterEntry) bool { return other == id || was.Address == beat.Address })
	if beat.Level < w.level {
		w.fitSince = time.Time{}
	}
	if beat.Level < w.level && !beat.Leaving {
		w.await(id, beat.Address)
	}
}

func (w *Watch) await(id api.ProxyID, address string) {
	if len(w.awaited) < proxiesMax {
		w.awaited[id] = api.RosterEntry{ID: id, Address: address, Status: api.ProxyDown}
	}
}

// Update returns who holds the level up. If none does, Due is the end of the delay.
func (w *Watch) Update(all Processes, delay time.Duration, now time.Time) api.NextLevel {
	next := api.NextLevel{Level: w.level, Awaited: slices.Concat(w.awaitedMembers(all.Members), w.awaitedProxies(all.Proxies), w.awaitedNodes(all.Nodes))}
	if len(next.Awaited) > 0 {
		return next
	}
	if w.fitSince.IsZero() {
		w.fitSince, w.began = now.UTC(), now
	}
	next.Due = w.began.Add(delay)
	return next
}

func (w *Watch) awaitedMembers(members []api.Member) (awaited []api.AwaitedProcess) {
	for _, member := range members {
		if member.Level < w.level {
			w.fitSince = time.Time{}
		}
		if member.Level < w.level || !member.Alive {
			awaited = append(awaited, api.AwaitedProcess{Role: "member", Name: member.Name, Silent: !member.Alive})
		}
	}
	return awaited
}

func (w *Watch) awaitedProxies(listed []api.RosterEntry) (awaited []api.AwaitedProcess) {
	levels, isHeard := make(map[api.ProxyID]int), make(map[api.ProxyID]bool)
	for _, proxy := range listed {
		level, hasReported := w.proxies[proxy.ID]
		if hasReported {
			levels[proxy.ID] = level
		} else if proxy.Status != api.ProxyDraining && w.fitSince.IsZero() { // otherwise an earlier leader has had its report
			w.await(proxy.ID, proxy.Address)
		}
		isHeard[proxy.ID] = hasReported && proxy.Status != api.ProxyDown
	}
	w.proxies = levels
	for id := range w.awaited {
		if _, isListed := isHeard[id]; !isListed {
			isHeard[id] = false
		}
	}
	for _, id := range slices.Sorted(maps.Keys(isHeard)) {
		if !isHeard[id] || levels[id] < w.level {
			awaited = append(awaited, api.AwaitedProcess{Role: "proxy", Name: string(id), Silent: !isHeard[id]})
		}
	}
	return awaited
}

func (w *Watch) awaitedNodes(nodes []Node) (awaited []api.AwaitedProcess) {
	reports := make(map[api.NodeID]nodeReport, len(nodes))
	for _, node := range nodes {
		report, hasReported := w.nodes[node.ID]
		if hasReported {
			reports[node.ID] = report
		}
		isHeard := node.IsUp && hasReported && report.session == node.Session
		if !isHeard || report.level < w.level {
			awaited = append(awaited, api.AwaitedProcess{Role: "node", Name: string(node.ID), Silent: !isHeard})
		}
	}
	w.nodes = reports
	return awaited
}

// ForSuccessor returns what the next leader passes to NewWatch.
func (w *Watch) ForSuccessor(now time.Time) api.RosterUpgrade {
	byID := func(a, b api.RosterEntry) int { return cmp.Compare(a.ID, b.ID) }
	known := api.RosterUpgrade{FitSince: w.fitSince, Awaited: slices.SortedFunc(maps.Values(w.awaited), byID)}
	if !w.fitSince.IsZero() {
		known.FitFor = api.Duration(now.Sub(w.began).Truncate(time.Minute))
	}
	return known
}
