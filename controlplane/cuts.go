package controlplane

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/cuts"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/liveness"
)

// cutWatch has what nodes and proxies have reported to this leader about their links.
type cutWatch struct {
	mu    sync.Mutex
	watch *cuts.Watch
}

// use calls f while no other goroutine uses the watch.
func (c *cutWatch) use(f func(*cuts.Watch)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f(c.watch)
}

// markCutOff begins and ends the marks of nodes that are cut off.
func (l *leader) markCutOff(ctx context.Context) {
	state := l.local.State()
	nodes := watchedNodes(state)
	var due cuts.Due[api.NodeID]
	l.cuts.use(func(watch *cuts.Watch) { due = watch.Update(nodes, time.Now()) })
	if len(due.CutOff)+len(due.Reconnected) == 0 {
		return
	}
	isCommitted := l.proposer.proposeTask(ctx, ringstate.MarkCutOff{CutOff: due.CutOff, Reconnected: due.Reconnected})
	if isCommitted {
		logCuts(l.logger, "node", due)
	}
}

// markProxiesCutOff begins and ends the marks of proxies, by what markCutOff has found. They reach the other members with the roster.
func (l *leader) markProxiesCutOff(ctx context.Context) {
	if l.proxies == nil {
		return
	}
	var due cuts.Due[api.ProxyID]
	l.cuts.use(func(watch *cuts.Watch) { due = watch.UpdateProxies(l.proxies, time.Now()) })
	if len(due.CutOff)+len(due.Reconnected) == 0 {
		return
	}
	l.trackers.use(func(_ *liveness.Tracker, proxies *liveness.Fleet) {
		for id, reason := range due.CutOff {
			proxies.SetCutOff(id, reason)
		}
		for _, id := range due.Reconnected {
			proxies.SetCutOff(id, "")
		}
	})
	logCuts(l.logger, "proxy", due)
	l.proposer.proposeTask(ctx, ringstate.RecordProxyCuts{CutOff: due.CutOff, Reconnected: due.Reconnected}) // the marks do not depend on it
}

// watchedNodes describes the registered nodes for the watch.
func watchedNodes(state *fsm.State) []cuts.Node {
	registered := state.Nodes.List()
	nodes := make([]cuts.Node, len(registered))
	isJoining := state.History().Joining()
	for i, node := range registered {
		nodes[i] = cuts.Node{
			ID: node.Registration.ID, Session: node.Session, BeatGapMax: beatGapMax(state, node), HasPeers: state.HandsOver(),
			IsDown: node.Status == api.NodeDown, IsCutOff: node.CutOff != "", IsJoining: isJoining[node.Registration.ID],
		}
	}
	return nodes
}

// beatGapMax returns cuts.Node.BeatGapMax. In mode none, a server may send its own beats, and as rarely as its ttl allows.
func beatGapMax(state *fsm.State, node *ringstate.Node) time.Duration {
	switch check := node.Registration.Check; {
	case check != nil:
		return check.GapMax()
	case node.Static():
		return 0
	case state.HandsOver():
		return cuts.BeatGapMax
	default:
		return time.Duration(node.Registration.TTL)
	}
}

// holdsUpJoins reports whether it is too early to give slots to a node that has registered. The operator vouches for a static node
// without a health check. Nodes that hand slots over can take them back without a loss, so only a failed check holds those up.
func (l *leaderState) holdsUpJoins(node *ringstate.Node, handsOver bool) bool {
	hasCheck := node.Registration.Check != nil
	if node.Static() && !hasCheck {
		return false
	}
	id, now := node.Registration.ID, time.Now()
	var isChecking, isFailing, hasPassed bool
	l.cuts.use(func(watch *cuts.Watch) {
		isChecking, isFailing = watch.IsChecking(id, node.Session, now), watch.HasFailingLink(id)
	})
	if handsOver {
		return isChecking && isFailing
	}
	l.trackers.use(func(nodes *liveness.Tracker, _ *liveness.Fleet) { _, _, hasPassed = nodes.LastBeat(id, now) })
	awaitsCheck := hasCheck && !hasPassed
	return isChecking || awaitsCheck
}

// useCuts calls f with the watch, if this member is the leader.
func (b *beats) useCuts(f func(*cuts.Watch)) {
	if leader := b.local.leading.Load(); leader != nil {
		leader.cuts.use(f)
	}
}

// LinksTo says who cannot connect to a node, and whether it has just registered and is still being checked. Only the leader knows.
func (b *beats) LinksTo(node *ringstate.Node) (brokenFrom api.Callers, isChecking bool) {
	b.useCuts(func(watch *cuts.Watch) {
		brokenFrom = watch.BrokenFrom(node.Registration.ID)
		isChecking = watch.IsChecking(node.Registration.ID, node.Session, time.Now())
	})
	return brokenFrom, isChecking
}

// FlappingFrom says whose link to a node keeps failing. Only the leader knows.
func (b *beats) FlappingFrom(node *ringstate.Node) (callers api.Callers) {
	b.useCuts(func(watch *cuts.Watch) { callers = watch.FlappingFrom(node.Registration.ID) })
	return callers
}

// OrdersFor returns the nodes that a proxy is to check, and why it is cut off if it is. See api.ProxyBeatResponse.
func (b *beats) OrdersFor(id api.ProxyID) (check []api.NodeID, cutOff string, keepsFloating bool) {
	b.useCuts(func(watch *cuts.Watch) { check = watch.ToCheck() })
	b.withTrackers(func(_ *liveness.Tracker, proxies *liveness.Fleet) {
		cutOff = cmp.Or(proxies.CutOff(id), b.foreignCuts.reasonOf(id))
		keepsFloating = cutOff != "" && !proxies.HasSuccessor(id, time.Now())
	})
	return check, cutOff, keepsFloating
}

// DelaysDrops reports whether proposals have to wait because they drop followers without evidence. If their primary turns out to be cut
// off, the slots fail over meanwhile, and the proposals are stale.
func (b *beats) DelaysDrops(asked api.SlotProposals) (delays bool) {
	for _, follower := range b.local.State().Ring().DroppedAsSilent(asked.Node, asked.Proposals) {
		mustWait := true // the leader's term may not have begun yet
		b.useCuts(func(watch *cuts.Watch) {
			mustWait = watch.DelaysDrop(cuts.Drop{Primary: asked.Node, Follower: follower, PeersHeard: asked.PeersHeard}, time.Now())
		})
		delays = delays || mustWait
	}
	return delays
}
