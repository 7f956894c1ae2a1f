package simulation

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/cuts"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/tests/tier"
)

// findCuts returns the command that controlplane's markCutOff would propose, or nil.
func (m *raftMember) findCuts(state *fsm.State, now time.Time) fsm.Command {
	var nodes []cuts.Node
	for _, node := range state.Nodes.List() {
		nodes = append(nodes, cuts.Node{
			ID: node.Registration.ID, Session: node.Session, BeatGapMax: cuts.BeatGapMax, HasPeers: true,
			IsDown: node.Status == api.NodeDown, IsCutOff: node.CutOff != "",
		})
	}
	due := m.watch.Update(nodes, now)
	if len(due.CutOff)+len(due.Reconnected) == 0 {
		return nil
	}
	return ringstate.MarkCutOff{CutOff: due.CutOff, Reconnected: due.Reconnected}
}

// delaysDrops does what controlplane's DelaysDrops does.
func (m *raftMember) delaysDrops(asked ringstate.ProposeSlots, peersHeard int) (delays bool) {
	m.controlPlane.mu.Lock()
	defer m.controlPlane.mu.Unlock()
	if m.controlPlane.leader != m {
		return false
	}
	for _, follower := range m.state().Ring().DroppedAsSilent(asked.Node, asked.Proposals) {
		delays = m.watch.DelaysDrop(cuts.Drop{Primary: asked.Node, Follower: follower, PeersHeard: &peersHeard}, m.monotonicClock()) || delays
	}
	return delays
}

// waysFrom returns the directions from a node to all others.
func (c *cluster) waysFrom(id api.NodeID) (ways [][2]host) {
	for _, other := range c.nodes {
		if other.id != id {
			ways = append(ways, [2]host{host(id), host(other.id)})
		}
	}
	return ways
}

// cutFromPeers loses what a node sends to all other nodes. Its beats arrive.
func (n *nemesis) cutFromPeers() {
	ways := n.waysFrom(n.one().id)
	n.ways(true, ways...)
	n.wait(8 * time.Second)
	n.ways(false, ways...)
}

// TestCutOffNodeLosesItsSlots: a node that loses all its peers under load drops none of its followers, so they take over every slot. Not
// even a drain hands one back before its mark has ended.
func TestCutOffNodeLosesItsSlots(t *testing.T) {
	tier.Long(t)
	for _, id := range []api.NodeID{"n1", "n4"} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, scenario{Seed: 201, Replicas: 2, Length: shortLength})
			end := c.start()
			defer end()
			leads := func() bool {
				state := c.controlPlane.newest()
				return state.Slots.Held()[state.Nodes.Get(id).Index] > 0
			}
			if !until(settleMax, c.settled) {
				t.Fatalf("the cluster does not settle: %s", c.state())
			}
			faults, ways := &nemesis{cluster: c}, c.waysFrom(id)
			faults.ways(true, ways...)
			if !until(10*time.Second, func() bool { return !leads() }) {
				t.Fatalf("%s keeps slots: %s", id, c.state())
			}
			faults.ways(false, ways...)
			c.mustPropose(ringstate.Drain{Node: "n2", On: true})
			if !until(settleMax, leads) || c.controlPlane.newest().Nodes.Get(id).CutOff != "" {
				t.Errorf("%s does not lead, or leads too early: %s", id, c.state())
			}
			if !until(settleMax, c.settled) {
				t.Errorf("the slots do not return: %s", c.state())
			}
			for _, violation := range c.checker.violations {
				t.Error(violation)
			}
		})
	}
}
