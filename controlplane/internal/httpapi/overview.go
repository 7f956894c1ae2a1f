package httpapi

import (
	"sync"
	"time"

	"github.com/stead-io/stead/api"
)

const overviewPath = "/v1/overview"

// clusterAgeMax is how long an overview may use what was counted before, if the replicated state has not changed. Times and the warnings of
// this member may have.
const clusterAgeMax = 5 * time.Second

// overviewBuilder computes overviews.
type overviewBuilder struct {
	replica     Replica
	beats       Beats
	roster      RosterHolder
	members     Membership
	progress    *progressReporter
	cluster     func() api.Cluster
	examination *examination
	recent      recentCluster
}

// recentCluster has the last response to GET /v1/cluster that an overview contained. In a large cluster, counting slots takes long.
type recentCluster struct {
	mu         sync.Mutex
	generation uint64
	index      uint64 // of the log
	counted    time.Time
	cluster    api.Cluster
}

func (b *overviewBuilder) overview(now time.Time) api.Overview {
	overview := api.Overview{
		Time: now.UTC(), Cluster: b.overviewCluster(now), Findings: []api.Finding{},
		Moves: b.overviewMoves(now), Nodes: b.overviewNodes(), Proxies: b.overviewProxies(now), Traffic: b.overviewTraffic(now),
	}
	if latest := b.examination.latest.Load(); latest != nil && now.Sub(latest.at) < examinationAgeMax {
		at := latest.at.UTC()
		overview.Findings, overview.Examined = latest.findings, &at
	}
	return overview
}

func (b *overviewBuilder) overviewCluster(now time.Time) api.Cluster {
	c := &b.recent
	c.mu.Lock()
	defer c.mu.Unlock()
	state := b.replica.State()
	if state.Generation != c.generation || state.Index != c.index || now.Sub(c.counted) >= clusterAgeMax {
		c.generation, c.index, c.counted, c.cluster = state.Generation, state.Index, now, b.cluster()
	}
	cluster := c.cluster
	cluster.Leader, cluster.Term, cluster.Members, cluster.Time = b.replica.Leader(), b.replica.Term(), b.members.Members(), now.UTC()
	return cluster
}

// overviewMoves sums up the running changes.
func (b *overviewBuilder) overviewMoves(now time.Time) *api.OverviewMoves {
	running := b.replica.State().History().RunningChanges()
	if len(running) == 0 {
		return nil
	}
	moves := &api.OverviewMoves{Running: len(running)}
	var end time.Time
	known := true
	for _, change := range running {
		progress := b.progress.showProgress(change.API()).Progress
		moves.Done += progress.Done
		moves.Total += progress.Total
		moves.Rate, moves.BytesLeft = max(moves.Rate, progress.Rate), max(moves.BytesLeft, progress.BytesLeft) // each has those of all changes
		for _, wait := range progress.Waits {
			moves.Waits += wait.Slots
		}
		if progress.End == nil {
			known = false
		} else if progress.End.After(end) {
			end = *progress.End
		}
	}
	if known {
		left := max(0, int(end.Sub(now).Seconds()))
		moves.Left = &left
	}
	return moves
}

func (b *overviewBuilder) overviewNodes() (nodes api.OverviewNodes) {
	names := &nodes.Names
	names.Suspect, names.Down, names.Draining = []api.NodeID{}, []api.NodeID{}, []api.NodeID{}
	for _, node := range b.replica.State().Nodes.List() {
		id := node.Registration.ID
		nodes.Total++
		switch node.Status {
		case api.NodeUp:
			nodes.Up++
		case api.NodeSuspect:
			nodes.Suspect++
			addName(&names.Suspect, id)
		case api.NodeDown:
			nodes.Down++
			addName(&names.Down, id)
		}
		if node.Draining {
			nodes.Draining++
			addName(&names.Draining, id)
		}
		if node.CutOff != "" {
			addName(&nodes.CutOff, id)
		}
	}
	return nodes
}

// overviewProxies counts the proxies: those that send beats to this leader. If this member is not the leader, they are those in the
// last roster.
func (b *overviewBuilder) overviewProxies(now time.Time) (proxies api.OverviewProxies) {
	proxies.Names.Down = []api.ProxyID{}
	count := func(id api.ProxyID, status, cutOff string) {
		proxies.Total++
		if cutOff != "" {
			addName(&proxies.CutOff, id)
		}
		switch status {
		case api.ProxyUp:
			proxies.Up++
		case api.ProxyDown:
			proxies.Down++
			addName(&proxies.Names.Down, id)
		}
	}
	if b.replica.IsLeader() {
		for _, proxy := range b.beats.Proxies(now) {
			count(proxy.ID, proxy.Status, proxy.CutOff)
		}
	} else if roster := b.roster.Roster(); roster != nil {
		for _, proxy := range roster.Proxies {
			count(proxy.ID, proxy.Status, proxy.CutOff)
		}
	}
	return proxies
}

// overviewTraffic returns the traffic of the shortest window, with only as many nodes and proxies as a person looks at.
func (b *overviewBuilder) overviewTraffic(now time.Time) *api.Traffic {
	sum, problem := b.beats.Traffic(api.TrafficWindows[0], now)
	if problem != nil {
		return nil
	}
	traffic := busiestTraffic(*sum, api.OverviewTrafficMax)
	traffic.Keys = nil
	return &traffic
}

func addName[ID any](names *[]ID, id ID) {
	if len(*names) < api.OverviewNamesMax {
		*names = append(*names, id)
	}
}
