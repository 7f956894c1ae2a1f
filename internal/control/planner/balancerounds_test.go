package planner

import (
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/balance"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// loadsOn returns complete reports in which 24 slots of one node have all the load.
func (w *world) loadsOn(id api.NodeID) *balance.Loads {
	loads := &balance.Loads{
		Slots: make([]balance.SlotLoad, w.state.Slots.Count()), Nodes: make(map[api.NodeID]balance.Reporter), Measured: balance.WindowLength,
	}
	for _, node := range w.state.Nodes.List() {
		loads.Nodes[node.Registration.ID] = balance.Reporter{IsComplete: true}
	}
	for slot := range loads.Slots {
		if want := w.state.Ring().SlotConfig(ring.Slot(slot)).Want; len(want) > 0 && want[0] == id && loads.Rate < 2400 {
			loads.Slots[slot], loads.Rate = balance.SlotLoad{Rate: 100, Load: 100, Bytes: 1000}, loads.Rate+100
		}
	}
	return loads
}

// nextRound returns the next round, and how long the leader has waited for it: a day if there is none.
func (w *world) nextRound(loads *balance.Loads) (round Proposal, waited time.Duration) {
	var balancer Balancer
	for ; waited < time.Hour; waited, w.now = waited+api.LoadInterval, w.now.Add(api.LoadInterval) {
		if round, isDue := balancer.Next(w.state, loads, w.now); isDue {
			return round, waited
		}
	}
	return Proposal{}, 24 * time.Hour
}

func newBalanced(t *testing.T) *world {
	w := newManaged(t, 2, 4)
	w.apply(ringstate.Settings{Balance: new(api.BalanceLoad)})
	w.now = w.now.Add(time.Hour)
	return w
}

func TestRound(t *testing.T) {
	w := newBalanced(t)
	loads := w.loadsOn("n1")
	round, waited := w.nextRound(loads)
	if shown, _ := ProposeWithLoads(w.state, api.PlanRequest{}, nil, loads); waited != unevenMin || shown.Plan.Digest != round.Plan.Digest {
		t.Fatalf("after %v, the round is %+v, and the plan %+v", waited, round.Plan, shown.Plan)
	}
	for _, node := range round.Plan.Nodes {
		if node.Load.After != 600 || (node.Load.Before == 2400) != (node.ID == "n1") {
			t.Errorf("%s: %+v", node.ID, node.Load)
		}
	}
	applied := w.apply(round.Command)
	change, _ := w.state.History().Change(applied.Change)
	if change.Kind != "balance" || !strings.HasPrefix(change.Detail, "the load of n1 is 4.00 times its fair load") {
		t.Errorf("%+v", change.API())
	}
	w.finish()
	if _, waited := w.nextRound(loads); waited < time.Hour {
		t.Errorf("another round follows after %v", waited)
	}
	w.apply(ringstate.Rebalance{})
	w.expectMoved(w.settle(), 0)
	if described := DescribeLoad(w.state, loads, w.now); described.Nodes[0].Placed != -18 || described.Nodes[0].Share != 600 {
		t.Errorf("%+v", described.Nodes)
	}
}

func TestResting(t *testing.T) {
	f := func(change func(*world, *balance.Loads), want string) {
		t.Helper()
		w := newBalanced(t)
		loads := w.loadsOn("n1")
		change(w, loads)
		got := Resting(w.state, loads, w.now)
		if _, waited := w.nextRound(loads); !strings.Contains(got, want) || waited < time.Hour {
			t.Errorf("it rests for %v, because %q; want %q", waited, got, want)
		}
	}
	f(func(w *world, _ *balance.Loads) { w.apply(ringstate.Settings{Balance: new(api.BalanceCount)}) }, "is count")
	f(func(_ *world, loads *balance.Loads) { loads.Rate = 49 }, "fewer than 50")
	f(func(_ *world, loads *balance.Loads) { delete(loads.Nodes, "n2") }, "n2 reports no load")
	f(func(_ *world, loads *balance.Loads) { loads.Nodes["n2"] = balance.Reporter{} }, "for less than 45s")
	f(func(w *world, _ *balance.Loads) { w.down("n2") }, "n2 is down")
	f(func(w *world, _ *balance.Loads) { w.out("n2") }, "degraded")
	f(func(w *world, _ *balance.Loads) { w.apply(ringstate.Drain{Node: "n2", On: true}) }, "another change")
}

// TestPauses: the leader does not repeat a round that was cancelled, and does not chase a load that keeps changing.
func TestPauses(t *testing.T) {
	w := newBalanced(t)
	round, _ := w.nextRound(w.loadsOn("n1"))
	w.apply(ringstate.Cancel{Change: w.apply(round.Command).Change})
	if _, waited := w.nextRound(w.loadsOn("n1")); waited < balancePauseMax || waited > 2*balancePauseMax {
		t.Errorf("after a cancelled round, it waits for %v", waited)
	}
	rounds := 0
	for end := w.now.Add(time.Hour); w.now.Before(end); rounds++ {
		round, _ := w.nextRound(w.loadsOn([]api.NodeID{"n1", "n2", "n3", "n4"}[rounds%4]))
		w.apply(round.Command)
		w.reconcile(1 << 20)
	}
	if rounds < 6 || rounds > 25 {
		t.Errorf("%d rounds in an hour", rounds)
	}
}

// TestFillingDiskWithoutRequests: the leader relieves a disk however few requests there are.
func TestFillingDiskWithoutRequests(t *testing.T) {
	w := newBalanced(t)
	loads := w.loadsOn("n1")
	for i := range loads.Slots {
		loads.Slots[i].Rate, loads.Slots[i].Load, loads.Rate = 0, 0, 0
	}
	loads.Disks = map[api.NodeID]balance.Disk{"n1": {IsKnown: true, Used: 24_000, Room: 1000}}
	if round, waited := w.nextRound(loads); !strings.HasPrefix(round.Command.Balance, "the disk of n1 is filling") {
		t.Errorf("after %v, the reason is %q", waited, round.Command.Balance)
	}
}

// TestRoundsKeepPins: no round moves a pinned slot, or gives it back to a node that drains.
// After cockroachdb/cockroach#84863 and #66103.
func TestRoundsKeepPins(t *testing.T) {
	w := newBalanced(t)
	w.place(pinRequest("acme", "n1", false))
	w.finish()
	slot := w.state.Placement.Pins[0].Slot
	f := func(isOnPinnedNode bool) {
		t.Helper()
		loads := w.loadsOn(w.state.Ring().SlotConfig(slot).Primary)
		loads.Slots[slot].Load = 300
		round, _ := w.nextRound(loads)
		w.apply(round.Command)
		w.finish()
		w.expectPrimary(slot, "n1", isOnPinnedNode)
	}
	f(true)
	w.apply(ringstate.Drain{Node: "n1", On: true})
	w.finish()
	f(false)
	if replicas, _ := w.wanted(); replicas["n1"] > 0 {
		t.Errorf("the drained node has %d replicas", replicas["n1"])
	}
}
