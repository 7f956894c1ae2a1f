package planner

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/tests/tier"
)

// TestRandomWaitingNodes has weights, drains, joins, moves, pins, rollbacks and failures of nodes with on_down wait. A slot changes its node
// only in a command that has said so, no suspect node gets one while a healthy node could, and a rollback restores the primaries.
func TestRandomWaitingNodes(t *testing.T) {
	rollbacks := make(map[bool]int) // by success
	for seed := range uint64(tier.Size(6, 60)) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			d := &waitingDay{world: newWorld(t), random: rand.New(rand.NewPCG(seed, 1)), rollbacks: rollbacks}
			d.apply(fsm.Level{Level: api.LevelSupported})
			d.joinAs("n0", api.OnDownWait)
			d.wait(policy.Delay)
			for range 150 {
				d.step()
			}
		})
	}
	if rollbacks[true] < 10 || rollbacks[false] < 10 {
		t.Errorf("%d rollbacks have succeeded, and %d were refused", rollbacks[true], rollbacks[false])
	}
}

type waitingDay struct {
	*world
	random    *rand.Rand
	rings     []pastPrimaries
	rollbacks map[bool]int
}

// pastPrimaries are those of a version, which a change has led to.
type pastPrimaries struct {
	version   api.Version
	change    api.ChangeID
	primaries []api.NodeID
}

func (d *waitingDay) step() {
	before, newest := d.primaries(), d.state.History().NewestChange()
	if len(d.state.History().Pending()) == 0 {
		d.rings = append(d.rings, pastPrimaries{d.state.Version(), newest, before})
	}
	said := d.act(api.NodeID(fmt.Sprint("n", d.random.IntN(5))))
	d.now = d.now.Add(policy.Delay)
	if due := d.due(); len(due) > 0 {
		command, _ := Command(d.state, due)
		d.apply(command)
	}
	hasHealthy := slices.ContainsFunc(d.state.Nodes.List(), isHealthy)
	moved := d.expectMoves(before, func(_ int, from, to api.NodeID) bool {
		isAskedFor := said() > 0 || d.state.Nodes.Get(from).Draining // a drain goes on when a node can take the slots
		return isAskedFor && !(hasHealthy && isSuspect(d.state.Nodes.Get(to)))
	})
	if said() > 0 && moved != said() {
		d.t.Fatalf("%d slots have moved, and the command has said %d", moved, said())
	}
}

func (d *waitingDay) due() []api.ChangeID {
	return WithoutUncheckedJoins(d.state, d.toPlan(), func(*ringstate.Node) bool { return false })
}

// act does something with a node. It returns a function that says, after the plan, how many slots the command has reported as moved.
func (d *waitingDay) act(id api.NodeID) (said func() int) {
	node, slots := d.state.Nodes.Get(id), 0
	reported := func(result fsm.Result) func() int {
		return func() int {
			if change := d.state.History().Find(result.Change); change != nil {
				return change.LeavesState
			}
			return 0
		}
	}
	switch n := d.random.IntN(20); {
	case node == nil:
		d.joinAs(id, api.OnDownWait)
	case n < 3:
		d.apply(ringstate.Patch{Node: id, Patch: api.NodePatch{Weight: new(1 + d.random.IntN(5))}})
	case n < 4:
		return reported(d.try(ringstate.Drain{Node: id, On: true}))
	case n < 7:
		d.apply(ringstate.Drain{Node: id})
	case n < 9:
		d.setStatus(id, []api.NodeStatus{api.NodeDown, api.NodeSuspect}[n-7])
	case n < 13:
		d.setStatus(id, api.NodeUp)
	case n < 15:
		return reported(d.try(ringstate.Rebalance{}))
	case n < 16:
		slots = d.place(id)
	case n < 17 && d.state.Slots.Held()[node.Index] == 0:
		d.apply(ringstate.Remove{Node: id})
	default:
		slots = d.rollBack()
	}
	return func() int { return slots }
}

// place moves a slot to a node, or pins or unpins a key.
func (d *waitingDay) place(id api.NodeID) (said int) {
	ask := []api.PlanRequest{
		{Move: []api.SlotMove{{Slot: ring.Slot(d.random.IntN(256)), Node: id}}}, {Pin: []api.Pin{{Key: "acme", Node: id}}}, {Unpin: []string{"acme"}},
	}[d.random.IntN(3)]
	proposal, problem := Propose(d.state, ask, d.due())
	if problem != nil || len(proposal.Plan.Blocked) > 0 || !proposal.Plan.Changes {
		return 0
	}
	d.apply(proposal.Command)
	return proposal.Plan.LeavesState
}

func (d *waitingDay) rollBack() (said int) {
	then := d.rings[max(0, len(d.rings)-1-d.random.IntN(12))]
	point := []api.RingPoint{api.RingPoint(then.version.String()), api.PointAfter(then.change)}[d.random.IntN(2)]
	proposal, problem := RollbackTo(d.state, point, d.now, d.due())
	d.rollbacks[problem == nil]++
	if problem != nil {
		if problem.Code != api.CodeConflict || problem.Next == "" {
			d.t.Fatalf("the rollback to %s is refused with %+v", point, problem)
		}
		return 0
	}
	if proposal.Plan.Changes {
		d.apply(proposal.Command)
	}
	d.expectRing(then.primaries)
	return proposal.Plan.LeavesState
}

func TestHistoryOfANodeHasItsMoves(t *testing.T) {
	w := newWorld(t)
	w.apply(fsm.Level{Level: api.LevelSupported})
	for _, id := range []api.NodeID{"n1", "n2"} {
		w.joinAs(id, api.OnDownWait)
		w.wait(policy.Delay)
	}
	for _, command := range []fsm.Command{ringstate.Rebalance{}, ringstate.Drain{Node: "n2", On: true}, ringstate.Drain{Node: "n2"}} {
		w.apply(command)
		w.wait(policy.Delay)
	}
	var causes []string
	changes, _ := w.state.Past().Changes(api.ChangeFilter{Node: "n1"}, 0, 10)
	for _, change := range changes {
		causes = append(causes, change.Cause())
	}
	if want := []string{"drain n2", "rebalance", "register n1"}; !slices.Equal(causes, want) {
		t.Errorf("got %q, want %q", causes, want)
	}
}

// TestRollbackHasItsMoves: not the undrain that still waits for its plan.
func TestRollbackHasItsMoves(t *testing.T) {
	w := newWorld(t)
	w.apply(fsm.Level{Level: api.LevelSupported})
	w.joinAs("n1", api.OnDownWait)
	w.joinAs("n2", api.OnDownWait)
	w.wait(policy.Delay)
	then := w.state.History().NewestChange()
	w.apply(ringstate.Drain{Node: "n2", On: true})
	w.wait(policy.Delay)
	w.apply(ringstate.Drain{Node: "n2"})
	proposal, problem := Rollback(w.state, then, w.state.History().PendingIDs())
	if problem != nil {
		t.Fatal(problem)
	}
	rollback := w.apply(proposal.Command).Change
	if changes, _ := w.state.Past().Changes(api.ChangeFilter{Node: "n1"}, 0, 1); changes[0].ID != rollback {
		t.Errorf("the last change that has moved slots of n1 is %s", changes[0].Cause())
	}
}

func TestRollbackToLentSlots(t *testing.T) {
	w := newLenders(t, 3)
	drain := w.apply(ringstate.Drain{Node: "n1", On: true}).Change
	w.wait(policy.Delay)
	then := w.primaries()
	w.apply(ringstate.Drain{Node: "n1"})
	w.wait(policy.Delay)
	proposal, problem := Rollback(w.state, drain, nil)
	if problem != nil {
		t.Fatal(problem)
	}
	w.apply(proposal.Command)
	w.expectRing(then)
}

func TestSuspectGetsItsShareLater(t *testing.T) {
	w := newLenders(t, 3)
	w.apply(fsm.Level{Level: api.LevelSupported})
	w.setStatus("n1", api.NodeSuspect)
	w.apply(ringstate.Patch{Node: "n1", Patch: api.NodePatch{Weight: new(2)}})
	w.wait(policy.Delay)
	w.setStatus("n1", api.NodeUp)
	w.wait(policy.Delay)
	if held := w.state.Slots.Held()[w.state.Nodes.Get("n1").Index]; held != w.state.Slots.Count()/2 {
		t.Errorf("n1 has %d slots", held)
	}
}
