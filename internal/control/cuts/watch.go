package cuts

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// proxyForgottenAfter is how long the last report of a silent proxy is kept.
const proxyForgottenAfter = time.Minute

// Node is a registered node.
type Node struct {
	ID      api.NodeID
	Session api.SessionID
	// BeatGapMax is the longest time between two of its signs of life that is on time. 0: it gives none. It is then always on time,
	// and never cut off, because its process may simply have ended.
	BeatGapMax time.Duration
	HasPeers   bool // it has connections with other nodes
	IsDown     bool
	IsCutOff   bool // it is marked in the replicated state
	IsJoining  bool // it waits for the plan that gives it slots
}

// Watch collects what nodes and proxies report about their links. It is not safe for concurrent use.
type Watch struct {
	repairTime       time.Duration
	began            time.Time // of the first Update; sessions that appear later are new
	updated, resumed time.Time // of the last Update, and of the first one after the leader's last pause
	nodes            map[api.NodeID]*nodeRecord
	listed           []*nodeRecord // the same, by id
	proxies          map[api.ProxyID]*proxyRecord
	nodeMarks        marks[api.NodeID]
	proxyMarks       marks[api.ProxyID]
	drops            map[pair]dropTimes
	outages          map[link]*outages

	markedProxies map[api.ProxyID]bool // those that are up, at the last UpdateProxies

	// The last Update has found:
	failing evidence              // with every link that fails
	broken  evidence              // with those that have failed for BrokenAfter
	accused map[api.NodeID]string // would be cut off if the failing links stayed so
	callers map[api.NodeID]api.Callers
	toCheck []api.NodeID

	flapping map[api.NodeID]api.Callers
}

// NewWatch returns a watch for a leader that was just elected. A mark ends when the process has not been accused for repairTime.
func NewWatch(repairTime time.Duration) *Watch {
	return &Watch{
		repairTime: max(repairTime, repairTimeMin),
		nodes:      make(map[api.NodeID]*nodeRecord), proxies: make(map[api.ProxyID]*proxyRecord), drops: make(map[pair]dropTimes),
		markedProxies: make(map[api.ProxyID]bool), outages: make(map[link]*outages),
	}
}

// Update applies the rule to the last reports, and returns the marks of nodes that are due. nodes are all that are registered, by id.
func (w *Watch) Update(nodes []Node, now time.Time) Due[api.NodeID] {
	if pause := now.Sub(w.updated); pause > BeatGapMax {
		w.resumed = now
		w.nodeMarks.skip(pause)
		w.proxyMarks.skip(pause)
	}
	w.updated = now
	w.follow(nodes, now)
	w.forget(now)
	w.failing, w.broken = evidence{}, evidence{}
	if w.hasReports() {
		w.failing, w.broken = w.gather(0, now), w.gather(BrokenAfter, now)
	}
	w.accused = w.failing.cutOffNodes()
	maps.DeleteFunc(w.accused, func(id api.NodeID, _ string) bool { return w.nodes[id].BeatGapMax == 0 })
	w.callers = w.findCallers()
	w.countOutages(now)
	w.noteChecks()
	w.toCheck = w.chooseChecks(now)

	var standings []standing[api.NodeID]
	for _, node := range w.listed {
		standings = append(standings, standing[api.NodeID]{id: node.ID, isUp: !node.IsDown || node.isOnTime(now), isMarked: node.IsCutOff})
	}
	return w.nodeMarks.due(standings, verdict[api.NodeID]{w.accused, w.broken.cutOffNodes()}, w.repairTime, now)
}

// follow makes the records those of the registered nodes.
func (w *Watch) follow(nodes []Node, now time.Time) {
	w.listed = w.listed[:0]
	for _, node := range nodes {
		record := w.nodes[node.ID]
		if record == nil {
			record = &nodeRecord{}
			w.nodes[node.ID] = record
		}
		needsCheck := !w.began.IsZero() || node.IsJoining // the result of an earlier leader's check is lost
		if needsCheck && record.Session != node.Session {
			record.beginSession(now)
		}
		record.Node = node
		w.listed = append(w.listed, record)
	}
	w.began = cmp.Or(w.began, now)
}

// forget drops removed nodes, silent proxies, and old proposals.
func (w *Watch) forget(now time.Time) {
	if len(w.nodes) > len(w.listed) {
		clear(w.nodes)
		for _, node := range w.listed {
			w.nodes[node.ID] = node
		}
	}
	maps.DeleteFunc(w.proxies, func(_ api.ProxyID, proxy *proxyRecord) bool { return now.Sub(proxy.lastBeat) > proxyForgottenAfter })
	maps.DeleteFunc(w.drops, func(_ pair, asked dropTimes) bool { return now.Sub(asked.last) > dropForgottenAfter })
}

// BrokenFrom returns who has been unable to connect to a node for BrokenAfter, except for callers whose own mark explains that. The
// result must not be changed.
func (w *Watch) BrokenFrom(id api.NodeID) api.Callers { return w.callers[id] }

func (w *Watch) findCallers() map[api.NodeID]api.Callers {
	found := make(map[api.NodeID]api.Callers)
	for _, from := range slices.Sorted(maps.Keys(w.broken.peers)) {
		if w.nodes[from].IsCutOff {
			continue
		}
		for _, to := range w.broken.peers[from] {
			callers := found[to]
			callers.Nodes = append(callers.Nodes, from)
			found[to] = callers
		}
	}
	for _, from := range slices.Sorted(maps.Keys(w.broken.proxies)) {
		if w.markedProxies[from] {
			continue
		}
		for _, to := range w.broken.proxies[from].Unreached {
			callers := found[to]
			callers.Proxies = append(callers.Proxies, from)
			found[to] = callers
		}
	}
	return found
}
