package planner

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/tests/tier"
)

// TestFailoversSpread lets random clusters grow and shrink. After each change, it tries the failure or the stop of each node, and some
// second failures.
func TestFailoversSpread(t *testing.T) {
	for seed := range uint64(tier.Size(6, 54)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			c := newRandomCluster(t, seed)
			c.tryFailures()
			c.add()
			c.converge()
			c.tryFailures()
			c.apply(ringstate.Drain{Node: c.anyNode(), On: true})
			c.converge()
			c.tryFailures()
		})
	}
}

// randomCluster has 3 to 20 nodes. With one replica, it has mode none, and its nodes lend their slots.
type randomCluster struct {
	*world
	random               *rand.Rand
	hasWeights, hasZones bool
}

// newRandomCluster gives weights and zones only to clusters that are large enough. In smaller ones, they leave too few nodes for a slot.
func newRandomCluster(t *testing.T, seed uint64) *randomCluster {
	random := rand.New(rand.NewPCG(seed, 8))
	nodes := 3 + int(seed/3*7%18)
	c := &randomCluster{world: newEmpty(t, 1+int(seed%3), 9), random: random}
	c.hasWeights, c.hasZones = nodes >= 7 && random.IntN(2) == 0, nodes >= 10 && random.IntN(2) == 0
	for range nodes {
		c.add()
	}
	c.converge()
	return c
}

func newEmpty(t *testing.T, replicas, slotBits int) *world {
	w := &world{t: t, state: fsm.New(), now: time.UnixMilli(1_000_000), seen: map[api.ChangeID]time.Time{}}
	state := api.StateManaged
	if replicas == 1 {
		state = api.StateNone
	}
	w.apply(fsm.Bootstrap{Cluster: noStore, Level: api.LevelSupported, Settings: api.Settings{
		Service: "kv", State: state, Keys: []string{"query:k"}, NoKey: api.NoKeyReject,
		SlotBits: slotBits, Replicas: replicas, Hash: api.HashSipHash24, HashKey: noStore,
	}})
	return w
}

func (c *randomCluster) add() {
	number := len(c.state.Nodes.List()) + 1
	node := api.Registration{ID: api.NodeID(fmt.Sprint("n", number)), Address: fmt.Sprint("127.0.0.1:", number), OnDown: api.OnDownReset}
	if c.state.HandsOver() {
		node.State, node.StoreID, node.Boot, node.Nonce = api.StateManaged, api.StoreID(fmt.Sprintf("%032d", number)), 1, "x"
		node.OnDown = api.OnDownWait
	}
	if c.hasWeights {
		node.Weight = 1 + c.random.IntN(2)
	}
	if c.hasZones {
		node.Zone = fmt.Sprint("z", number%4)
	}
	c.apply(ringstate.Register{Registration: node})
}

func (w *world) serving() []*ringstate.Node {
	return slices.DeleteFunc(slices.Clone(w.state.Nodes.List()), func(node *ringstate.Node) bool { return !node.Schedulable() })
}

func (c *randomCluster) anyNode() api.NodeID {
	serving := c.serving()
	return serving[c.random.IntN(len(serving))].ID()
}

// converge does what the leader and the primaries do.
func (w *world) converge() {
	w.now = w.now.Add(policy.Delay)
	w.settle()
	if !w.state.HandsOver() {
		return
	}
	w.reconcile(maxInt)
	if command, found := OrderFollowers(w.state); found {
		w.apply(command)
		w.reconcile(maxInt)
	}
	if _, found := OrderFollowers(w.state); found {
		w.t.Fatal("the followers get another order again")
	}
}

func (c *randomCluster) tryFailures() {
	whole := c.state
	for i, node := range c.serving() {
		down := ringstate.Transition{Node: node.ID(), Session: node.Session, Status: api.NodeDown, Left: i%2 == 0}
		c.apply(ringstate.Status{Transitions: []ringstate.Transition{down}})
		c.expectNoOverload(false)
		if i < 2 {
			c.converge()
			c.expectNoOverload(false)
			c.down(string(c.anyNode()))
			c.converge()
			c.expectNoOverload(c.state.HandsOver())
		}
		c.state = whole
	}
}

// expectNoOverload fails if a node serves more than 1.1 times its share. With mayLackReplicas, it accepts that if the slots which the node
// has taken over have no other replicas with room.
func (w *world) expectNoOverload(mayLackReplicas bool) {
	w.t.Helper()
	held, slots, weights := w.state.Slots.Held(), w.state.Slots.Count(), 0
	for _, node := range w.serving() {
		weights += node.Registration.Weight
	}
	room := func(index ring.NodeIndex) int {
		return slots*w.state.Nodes.At(index).Registration.Weight*11/(10*weights) - held[index]
	}
	for _, node := range w.serving() {
		hasRelief := slices.ContainsFunc(w.otherTakers(node.Index), func(other ring.NodeIndex) bool { return room(other) > 0 })
		if room(node.Index) < 0 && (!mayLackReplicas || hasRelief) {
			w.t.Fatalf("%s serves %d slots too many; R=%d, slots by node: %v", node.ID(), -room(node.Index), w.state.Settings.Replicas, held)
		}
	}
}

// otherTakers returns the replicas in sync of the slots that a node has taken over.
func (w *world) otherTakers(index ring.NodeIndex) (others []ring.NodeIndex) {
	for slot := range ring.Slot(w.state.Slots.Count()) {
		if w.state.Slots.At(slot).Primary == index && w.state.Slots.Wanted(slot)[0] != index {
			others = append(others, holdersUp(w.state, slot)...)
		}
	}
	return others
}

// newOneSided returns a cluster of five nodes in which each slot's followers are the nodes after its primary.
func newOneSided(t *testing.T, replicas int) *randomCluster {
	c := &randomCluster{world: newEmpty(t, replicas, 8), random: rand.New(rand.NewPCG(1, 1))}
	for range 5 {
		c.add()
	}
	var rows []byte
	for slot := range c.state.Slots.Count() {
		for place := range replicas {
			rows = append(rows, 0, byte((slot+place)%5))
		}
	}
	c.apply(ringstate.Want{PlanBase: c.state.Ring().PlanBase(), Want: rows, Changes: c.state.History().PendingIDs()})
	return c
}

// TestOlderRingIsOrderedWithoutCopies also covers a node that was down already.
func TestOlderRingIsOrderedWithoutCopies(t *testing.T) {
	c := newOneSided(t, 3)
	before := c.state
	c.converge()
	if c.state.Number != before.Number || c.state.History().NewestChange() != before.History().NewestChange() {
		t.Errorf("the ring has changed, from version %d to %d", before.Number, c.state.Number)
	}
	if proposal, problem := Rollback(c.state, c.state.History().NewestChange(), nil); problem != nil || proposal.Plan.Changes {
		t.Errorf("a rollback would undo the order: %v", problem)
	}
	ordered := c.state
	for _, c.state = range []*fsm.State{ordered, before} {
		c.down("n1")
		c.converge()
		c.expectHeld("n1:0", "n2:77", "n3:77", "n4:51", "n5:51") // only two nodes have its slots
	}
}

func TestOnlyRebalanceCopiesForFailovers(t *testing.T) {
	for replicas := 2; replicas <= 3; replicas++ {
		c := newOneSided(t, replicas)
		c.converge()
		if _, moved := Plan(c.state, nil); moved > 0 {
			t.Errorf("R=%d: a plan that nobody has asked for changes %d slots", replicas, moved)
		}
		c.apply(ringstate.Rebalance{})
		c.converge()
		c.tryFailures()
		if proposal, problem := Propose(c.state, api.PlanRequest{Rebalance: true}, nil); problem != nil || proposal.Plan.Changes {
			t.Errorf("R=%d: a second rebalance would change %d slots: %v", replicas, len(proposal.Plan.Diff.Slots), problem)
		}
	}
}

// TestSmallZonesServeTheirShare: the node that is alone in its zone has every slot, but is not the primary of more than the others.
func TestSmallZonesServeTheirShare(t *testing.T) {
	c := &randomCluster{world: newManaged(t, 3, 5, "a", "b", "c"), random: rand.New(rand.NewPCG(1, 1))}
	c.converge()
	c.tryFailures()
}
