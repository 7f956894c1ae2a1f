package replication

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/tests/wait"
)

const testBits = 8

// testCluster is a control plane and a network for engines in one process.
//
// Most tests run it in a bubble of synctest, where time passes only while all goroutines wait: so no replica is late because the machine
// is busy. That does not work if a test keeps a client busy, or waits while a goroutine is blocked by a lock.
type testCluster struct {
	t          *testing.T
	dir        string // has the stores' data
	withoutLog bool   // the service has no log (state hooks)
	ackTimeout time.Duration
	logBytes   uint64
	sizer      *fixedSizer // replaces the service of the nodes; nil: it does not
	used       *usedSlots  // makes the service an IdleMover; nil: it is none
	// serviceOn replaces it by one on a machine, which also has alarms; nil: it does not.
	serviceOn func(*machine) Service
	machines  map[api.NodeID]*machine

	mu       sync.Mutex
	index    uint64 // of the control plane's log
	settings api.Settings
	configs  map[api.Slot]api.SlotConfig
	nodes    map[api.NodeID]api.SlotNode
	running  map[api.NodeID]*testNode
	cut      map[[2]api.NodeID]bool // from and to: messages are lost
	bulk     chan struct{}          // SendBulk waits until it is closed
}

func newTestCluster(t *testing.T, replicas int) *testCluster {
	bulk := make(chan struct{})
	close(bulk)
	return &testCluster{
		t: t, dir: t.TempDir(), ackTimeout: 500 * time.Millisecond, logBytes: 1 << testBits * 100, index: 100, settings: api.Settings{State: api.StateManaged, Replicas: replicas, SlotBits: testBits},
		configs: make(map[api.Slot]api.SlotConfig), nodes: make(map[api.NodeID]api.SlotNode),
		running: make(map[api.NodeID]*testNode), machines: make(map[api.NodeID]*machine), cut: make(map[[2]api.NodeID]bool), bulk: bulk,
	}
}

// delayBulk delays bulk messages, as a slow link does, until release is called.
func (tc *testCluster) delayBulk() (release func()) {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	released := make(chan struct{})
	tc.bulk = released
	return sync.OnceFunc(func() { close(released) })
}

// startNodes starts nodes n1, n2 and so on.
func startNodes(tc *testCluster, n int) (nodes []*testNode) {
	for i := range n {
		nodes = append(nodes, tc.start(api.NodeID(fmt.Sprint("n", i+1))))
	}
	return nodes
}

// start starts a node. One that ran before finds its log on disk.
func (tc *testCluster) start(id api.NodeID) *testNode {
	tc.t.Helper()
	n := openTestNode(tc, id)
	tc.mu.Lock()
	tc.nodes[id] = api.SlotNode{ID: id, Address: "127.0.0.1:1", Store: n.self.Store, Status: api.NodeUp}
	tc.running[id] = n
	tc.index++
	for slot, c := range tc.configs {
		next, outcome := ownership.Reregistered(asConfig(c), n.self, n.self, tc.isUp, firstReplica)
		if outcome != ownership.Kept {
			tc.configs[slot] = withConfig(c, next)
		}
	}
	cursor := api.SlotCursor{Generation: 1, Index: tc.index}
	others := slices.Collect(maps.Values(tc.running))
	tc.mu.Unlock()
	n.Registered(cursor)
	for _, other := range others {
		if other != n {
			tc.connect(n, other)
		}
	}
	tc.sendConfigs()
	return n
}

// isUp reports whether a replica's node runs and the control plane considers it up. tc.mu is held.
func (tc *testCluster) isUp(replica api.Replica) bool {
	return tc.running[replica.Node] != nil && tc.nodes[replica.Node].Status == api.NodeUp
}

func firstReplica(replicas []api.Replica) api.Replica { return replicas[0] }

func asConfig(c api.SlotConfig) slotConfig {
	return slotConfig{Epoch: c.Epoch, Primary: c.PrimaryReplica(), ISR: c.ISR}
}

// withConfig returns c with another epoch, primary and in-sync set.
func withConfig(c api.SlotConfig, next slotConfig) api.SlotConfig {
	c.Epoch, c.Primary, c.ISR = next.Epoch, next.Primary.Node, next.ISR
	return c
}

// stop stops a node. The control plane still considers it up.
func (tc *testCluster) stop(n *testNode) {
	tc.mu.Lock()
	delete(tc.running, n.self.Node)
	others := slices.Collect(maps.Values(tc.running))
	tc.mu.Unlock()
	for _, other := range others {
		other.inbox.add(func() { other.Disconnected(n.hello()) })
	}
	n.close()
}

// kill stops a node, and has the control plane notice.
func (tc *testCluster) kill(n *testNode) {
	tc.stop(n)
	tc.markDown(n)
}

// markDown has the control plane count a node as down.
func (tc *testCluster) markDown(n *testNode) {
	tc.mu.Lock()
	tc.index++
	node := tc.nodes[n.self.Node]
	node.Status = api.NodeDown
	tc.nodes[n.self.Node] = node
	isUp := func(replica api.Replica) bool { return tc.nodes[replica.Node].Status == api.NodeUp }
	for slot, c := range tc.configs {
		if next, outcome := ownership.Failover(asConfig(c), isUp, firstReplica); outcome == ownership.Moved {
			tc.configs[slot] = withConfig(c, next)
		}
	}
	tc.mu.Unlock()
	tc.sendConfigs()
}

func (tc *testCluster) stopAll() {
	for _, n := range slices.Collect(maps.Values(tc.running)) {
		tc.stop(n)
	}
}

func (tc *testCluster) connect(a, b *testNode) {
	a.inbox.add(func() { a.Connected(b.hello()) })
	b.inbox.add(func() { b.Connected(a.hello()) })
}

// disconnect cuts the connection of two nodes. They cannot connect again until reconnect.
func (tc *testCluster) disconnect(a, b *testNode) {
	tc.mu.Lock()
	tc.cut[[2]api.NodeID{a.self.Node, b.self.Node}], tc.cut[[2]api.NodeID{b.self.Node, a.self.Node}] = true, true
	tc.mu.Unlock()
	a.inbox.add(func() { a.Disconnected(b.hello()) })
	b.inbox.add(func() { b.Disconnected(a.hello()) })
}

// reconnect connects two nodes again. No other connection may be cut.
func (tc *testCluster) reconnect(a, b *testNode) {
	tc.mu.Lock()
	clear(tc.cut)
	tc.mu.Unlock()
	tc.connect(a, b)
}

// sendConfigs sends every node all configurations.
func (tc *testCluster) sendConfigs() {
	tc.mu.Lock()
	feed := api.SlotFeed{Cursor: api.SlotCursor{Generation: 1, Index: tc.index}, Settings: tc.settings}
	feed.Nodes = slices.Collect(maps.Values(tc.nodes))
	feed.Slots = slices.Collect(maps.Values(tc.configs))
	nodes := slices.Collect(maps.Values(tc.running))
	tc.mu.Unlock()
	for _, n := range nodes {
		n.inbox.add(func() { n.ApplyConfigs(feed) })
	}
}

// want says which nodes should hold a slot. They get a slot that no node has held at once.
func (tc *testCluster) want(slot api.Slot, nodes ...api.NodeID) {
	tc.mu.Lock()
	tc.index++
	c := tc.configs[slot]
	c.Slot, c.Want = slot, nodes
	if c.Epoch == 0 {
		c.Epoch, c.Primary = 1, nodes[0]
		for _, id := range nodes {
			c.ISR = append(c.ISR, api.Replica{Node: id, Store: tc.nodes[id].Store})
		}
	}
	tc.configs[slot] = c
	tc.mu.Unlock()
	tc.sendConfigs()
}

// force makes a store a slot's only replica, whatever it has of the slot.
func (tc *testCluster) force(slot api.Slot, to api.Replica) {
	tc.mu.Lock()
	tc.index++
	c := tc.configs[slot]
	c.Epoch, c.Primary, c.ISR, c.Want = c.Epoch+1, to.Node, []api.Replica{to}, []api.NodeID{to.Node}
	tc.configs[slot] = c
	tc.mu.Unlock()
	tc.sendConfigs()
}

// isr returns the in-sync set of a slot.
func (tc *testCluster) isr(slot api.Slot) []api.Replica {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	return tc.configs[slot].ISR
}

// await waits until a condition on a slot's configuration holds.
func (tc *testCluster) await(slot api.Slot, what string, holds func(api.SlotConfig) bool) {
	tc.t.Helper()
	wait.For(tc.t, what, func() bool {
		tc.mu.Lock()
		defer tc.mu.Unlock()
		return holds(tc.configs[slot])
	})
}

// hasReplicas reports whether a slot has this primary and exactly these nodes in its in-sync set.
func hasReplicas(c api.SlotConfig, primary api.NodeID, nodes ...api.NodeID) bool {
	var isr []api.NodeID
	for _, replica := range c.ISR {
		isr = append(isr, replica.Node)
	}
	slices.Sort(isr)
	return c.Primary == primary && slices.Equal(isr, slices.Sorted(slices.Values(nodes)))
}

// owner returns the primary of a slot as the control plane knows it; nil: it does not run.
func (tc *testCluster) owner(slot api.Slot) *testNode {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	return tc.running[tc.configs[slot].Primary]
}

// nodeAt returns the node that startNodes returned at position i.
func (tc *testCluster) nodeAt(i int) *testNode {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	return tc.running[api.NodeID(fmt.Sprint("n", i+1))]
}

// dump describes each slot that lacks replicas, as every node sees it.
func (tc *testCluster) dump() string {
	tc.mu.Lock()
	defer tc.mu.Unlock()
	var text strings.Builder
	fmt.Fprintf(&text, "nodes %v cut %v\n", tc.nodes, tc.cut)
	for slot, c := range tc.configs {
		if len(c.ISR) >= tc.settings.Replicas {
			continue
		}
		fmt.Fprintf(&text, "%+v\n", c)
		for id, n := range tc.running {
			fmt.Fprintf(&text, "  %s: %s\n", id, n.slots.get(slot).dump())
		}
	}
	return text.String()
}

func (s *slot) dump() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	text := fmt.Sprintf("config %d of %s adopted %d/%d acked %d last %d durable %d commit %d applied %d proposing %v follower %+v",
		s.config.Epoch, s.config.Primary.Node, s.log.meta.AdoptedEpoch, s.log.durableEpoch, s.log.meta.AckedEpoch, s.log.last, s.log.durable, s.log.commit, s.applier.applied, s.isProposing, *s.follower)
	if p := s.primary; p != nil {
		text += fmt.Sprintf("\n    primary in %d open %v start %d pending %v handover %+v running %d failures %d", p.epoch, p.open, p.start, p.pending, p.handover, p.opsInProgress, s.retry.failures)
		for replica, r := range p.replicas {
			text += fmt.Sprintf("\n    %s %+v", replica.Node, *r)
		}
	}
	return text
}
