//go:build bench

package main

import (
	"fmt"
	"log"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/planner"
)

const (
	daysOfYear  = 365
	nodeCount   = 100
	dataEachDay = 2740 // a million in a year
	person      = "operator ann (ann@laptop)"
)

var newYear = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// cluster makes the log entries that members and nodes would make. Each step of each slot is an entry of its own, which is the worst case.
type cluster struct {
	state *fsm.State
	clock int64
	spent map[string]*cost // by the name of a command
	// firstDay has a ring from the first day for each change by a person and each node that has stopped.
	firstDay []notedRing
}

// cost is the time that the state machine has taken for some entries.
type cost struct {
	entries int
	time    time.Duration
}

type notedRing struct {
	time      int64
	primaries []ring.NodeIndex
}

func newCluster() *cluster {
	c := &cluster{state: fsm.New(), clock: newYear.UnixMilli(), spent: make(map[string]*cost)}
	secret := strings.Repeat("5a", 16)
	c.apply("", person, fsm.Bootstrap{Cluster: api.ClusterID(secret), Level: api.LevelSupported, Settings: api.Settings{
		Service: "kv", State: api.StateManaged, Keys: []string{"header:X-Shard-Key"}, NoKey: api.NoKeyReject,
		SlotBits: 12, Replicas: 3, Hash: api.HashSipHash24, HashKey: secret,
	}})
	for i := range nodeCount {
		c.start(i, 1)
	}
	c.settle()
	return c
}

func nodeID(i int) api.NodeID { return api.NodeID(fmt.Sprintf("node-%03d", i)) }

// liveDay changes a weight, restarts all nodes on every seventh day, and records changes of data.
func (c *cluster) liveDay(day int) {
	c.clock = max(c.clock, newYear.AddDate(0, 0, day).UnixMilli())
	id := nodeID(day / 2 % nodeCount)
	c.apply("", person, ringstate.Patch{Node: id, Patch: api.NodePatch{Weight: new(2 - day%2)}})
	c.settle()
	c.note(day)
	if day%7 == 0 {
		for i := range nodeCount {
			c.stop(i)
			c.note(day)
			c.start(i, c.state.Nodes.Get(nodeID(i)).Registration.Boot+1)
			c.settle()
		}
	}
	for i := range dataEachDay {
		c.clock += 20_000
		c.apply("change of data", "tenants sign-up", history.RecordKeyChange{Cause: "keys create", Keys: fmt.Sprintf("tenant-%d-%d", day, i)})
	}
}

func (c *cluster) note(day int) {
	if day > 0 {
		return
	}
	noted := notedRing{time: c.clock}
	for slot := range c.state.Slots.Count() {
		noted.primaries = append(noted.primaries, c.state.Slots.At(ring.Slot(slot)).Primary)
	}
	c.firstDay = append(c.firstDay, noted)
}

func (c *cluster) start(i int, boot uint64) {
	c.clock += 5000
	c.apply("registration", "node "+string(nodeID(i)), ringstate.Register{Registration: api.Registration{
		ID: nodeID(i), Address: fmt.Sprintf("127.1.0.%d:7500", 1+i), State: api.StateManaged,
		StoreID: api.StoreID(fmt.Sprintf("%032x", i)), Boot: boot, Nonce: fmt.Sprint(i, "-", boot),
	}})
}

// stop lets a node hand its slots to followers, and leave.
func (c *cluster) stop(i int) {
	node := c.state.Nodes.Get(nodeID(i))
	for slot := range c.state.Slots.Count() {
		if c.state.Slots.At(ring.Slot(slot)).Primary == node.Index {
			now := c.state.Ring().SlotConfig(ring.Slot(slot))
			c.propose(now, "transfer", now.ISR[1].Node, now.ISR)
		}
	}
	left := ringstate.Transition{Node: nodeID(i), Session: node.Session, Status: api.NodeDown, Left: true, Ended: true, Reason: "it has stopped"}
	c.apply("node down", "system", ringstate.Status{Transitions: []ringstate.Transition{left}})
}

// settle plans the pending changes, and brings all slots to their wanted replicas.
func (c *cluster) settle() {
	var pending []api.ChangeID
	for _, change := range c.state.History().Pending() {
		pending = append(pending, change.ID)
	}
	if len(pending) > 0 {
		plan, _ := planner.Command(c.state, pending)
		c.apply("plan", "system", plan)
	}
	for number := range c.state.Slots.Count() {
		slot := ring.Slot(number)
		for !c.isSettled(slot) {
			c.advance(c.state.Ring().SlotConfig(slot))
		}
	}
}

func (c *cluster) isSettled(number ring.Slot) bool {
	slot, wanted := c.state.Slots.At(number), c.state.Slots.Wanted(number)
	isUnwanted := func(r ringstate.Replica) bool { return !slices.Contains(wanted, r.Node) }
	return slot.Primary == wanted[0] && len(slot.ISR) == len(wanted) && !slices.ContainsFunc(slot.ISR, isUnwanted)
}

// advance takes the next step toward a slot's wanted replicas.
func (c *cluster) advance(now api.SlotConfig) {
	for _, id := range now.Want {
		replica := api.Replica{Node: id, Store: c.state.Nodes.Get(id).Registration.StoreID}
		if !slices.Contains(now.ISR, replica) {
			c.propose(now, "expand", now.Primary, append(now.ISR, replica))
			return
		}
	}
	if now.Primary != now.Want[0] {
		c.propose(now, "transfer", now.Want[0], now.ISR)
		return
	}
	c.propose(now, "shrink", now.Primary, slices.DeleteFunc(now.ISR, func(r api.Replica) bool { return !slices.Contains(now.Want, r.Node) }))
}

func (c *cluster) propose(now api.SlotConfig, kind string, primary api.NodeID, isr []api.Replica) {
	name := "step of a follower"
	if kind == "transfer" {
		name = "move of a primary"
	}
	result := c.apply(name, "node "+string(primary), ringstate.ProposeSlots{
		Node: primary, Session: c.state.Nodes.Get(primary).Session, Generation: c.state.Generation,
		Proposals: []api.SlotProposal{{Slot: now.Slot, Base: now.Epoch, Kind: kind, Primary: primary, ISR: isr}},
	})
	if refusal := result.Verdicts[0].Refusal; refusal != "" {
		log.Fatalf("%s of %+v: %s", kind, now, refusal)
	}
}

// apply applies a command. Its time counts under the name, unless that is empty.
func (c *cluster) apply(name, actor string, command fsm.Command) fsm.Result {
	c.clock += 37
	entry, err := fsm.Encode(fsm.Header{Time: c.clock, Origin: fsm.By(actor)}, command)
	must(err)
	began := time.Now()
	next, result, err := fsm.Apply(c.state, c.state.Index+1, entry)
	took := time.Since(began)
	must(err)
	if result.Problem != nil {
		log.Fatalf("%T: %v", command, result.Problem)
	}
	c.state = next
	if name == "" {
		return result
	}
	if c.spent[name] == nil {
		c.spent[name] = new(cost)
	}
	c.spent[name].entries++
	c.spent[name].time += took
	return result
}
