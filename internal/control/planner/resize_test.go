package planner

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// setReplicas plans and applies another number of replicas.
func (w *world) setReplicas(replicas int) api.RingPlan {
	w.t.Helper()
	return w.applyResize(Propose(w.state, api.PlanRequest{Replicas: replicas}, nil))
}

func (w *world) applyResize(made Proposal, problem *api.Problem) api.RingPlan {
	w.t.Helper()
	if problem != nil || len(made.Plan.Blocked) > 0 {
		w.t.Fatalf("%v, %+v", problem, made.Plan.Blocked)
	}
	w.apply(made.Command)
	return made.Plan
}

// move brings slots to where they are wanted, as their primaries do.
func (w *world) move(slots int) {
	w.t.Helper()
	for number := range slots {
		for _, ids := range []string{"expand", "shrink"} {
			w.proposeWanted(ring.Slot(number), ids)
		}
	}
}

// proposeWanted adds the replicas that a slot lacks, one at a time, or removes all that it should not have.
func (w *world) proposeWanted(number ring.Slot, kind string) {
	w.t.Helper()
	for {
		now := w.state.Ring().SlotConfig(number)
		primary := w.state.Nodes.Get(now.Primary)
		proposal := api.SlotProposal{Slot: number, Base: now.Epoch, Kind: kind, Primary: now.Primary}
		for _, replica := range now.ISR {
			if kind == "expand" || strings.Contains(fmt.Sprint(now.Want), string(replica.Node)) {
				proposal.ISR = append(proposal.ISR, replica)
			}
		}
		for _, id := range now.Want {
			if kind == "expand" && !now.Holds(id) && len(proposal.ISR) == len(now.ISR) {
				proposal.ISR = append(proposal.ISR, api.Replica{Node: id, Store: w.state.Nodes.Get(id).Registration.StoreID})
			}
		}
		if len(proposal.ISR) == len(now.ISR) {
			return
		}
		result := w.apply(ringstate.ProposeSlots{Node: now.Primary, Session: primary.Session, Generation: 1, Proposals: []api.SlotProposal{proposal}})
		if refusal := result.Verdicts[0].Refusal; refusal != "" {
			w.t.Fatalf("%+v: %s", proposal, refusal)
		}
	}
}

func (w *world) expectPlan(got api.RingPlan, copied, deleted int, note string) {
	w.t.Helper()
	if got.Copied != copied || got.Deleted != deleted || got.Moved != 0 || got.Note != note {
		w.t.Errorf("the plan copies %d, deletes %d, moves %d and says %q; want %d, %d, 0 and %q", got.Copied, got.Deleted, got.Moved, got.Note, copied, deleted, note)
	}
}

// TestResizeKeepsPrimaries: the number of replicas goes up and down. Only the copies that are needed are made, and no primary
// changes.
func TestResizeKeepsPrimaries(t *testing.T) {
	w := newManaged(t, 2, 4)
	w.expectPlan(w.setReplicas(3), 256, 0, "")
	w.expectWanted("n1 192/64, n2 192/64, n3 192/64, n4 192/64")
	if found, _ := Degraded(w.state, ReplaceTimes{}, nil, w.now); found != nil {
		t.Errorf("while nodes copy the third replicas: %s", found.Summary)
	}
	w.move(256)
	w.expectPlan(w.setReplicas(1), 0, 512, "")
	w.expectWanted("n1 64/64, n2 64/64, n3 64/64, n4 64/64")
	w.move(256)
	w.expectPlan(w.setReplicas(2), 256, 0, "")
	w.expectWanted("n1 128/64, n2 128/64, n3 128/64, n4 128/64")
	if plan := w.setReplicas(2); plan.Changes {
		t.Errorf("the same number changes something: %+v", plan)
	}
}

// TestCancelResize cancels changes halfway. Slots whose replicas are not copied yet, or not deleted yet, keep those that they
// have.
func TestCancelResize(t *testing.T) {
	f := func(from, to int) {
		t.Helper()
		w := newManaged(t, from, 5)
		w.setReplicas(to)
		w.move(100)
		before := w.state.Ring().SlotsSince(0, true)
		change, _ := w.state.History().Change(w.state.History().NewestChange())
		w.applyResize(CancelResize(w.state, change, nil))
		copies := 0
		for number, slot := range w.state.Ring().SlotsSince(0, true) {
			if len(slot.Want) != from {
				t.Fatalf("%d to %d: slot %d wants %v", from, to, number, slot.Want)
			}
			for _, id := range slot.Want {
				if !before[number].Holds(id) {
					copies++
				}
			}
		}
		if most := max(0, from-to) * 100; copies > most {
			t.Errorf("%d to %d, cancelled: %d replicas must be copied, not %d", from, to, copies, most)
		}
		w.move(256)
		if change, _ := w.state.History().Change(w.state.History().NewestChange()); change.Status != api.ChangeDone {
			t.Errorf("%d to %d, cancelled: %+v", from, to, change)
		}
		if change, _ := w.state.History().Change(w.state.History().NewestChange() - 1); change.Status != api.ChangeCancelled {
			t.Errorf("%d to %d: the cancelled change is %s", from, to, change.Status)
		}
	}
	f(2, 3)
	f(1, 3)
	f(3, 2)
	f(3, 1)
}

// TestResizeWithTooFewNodes: slots get as many replicas as there are nodes, and the rest when more nodes join.
func TestResizeWithTooFewNodes(t *testing.T) {
	w := newManaged(t, 1, 2)
	w.expectPlan(w.setReplicas(3), 256, 0, "only 2 nodes are up for 3 replicas: slots are degraded until there are more nodes")
	w.move(256)
	w.expectWanted("n1 256/128, n2 256/128")
	if found, warn := Degraded(w.state, ReplaceTimes{}, nil, w.now); found == nil || !warn || found.Slots != 256 {
		t.Errorf("with two copies instead of three: %+v, warn %v", found, warn)
	}
	w.join("n3", "")
	w.now = w.now.Add(policy.Delay)
	w.settle()
	replicas, _ := w.wanted()
	if fmt.Sprint(replicas) != "map[n1:256 n2:256 n3:256]" {
		t.Errorf("with a third node: %v", replicas)
	}
}

// TestResizeWhileNodeIsDown: a node that is down keeps a share of the slots, and gets no others.
func TestResizeWhileNodeIsDown(t *testing.T) {
	w := newManaged(t, 2, 4)
	w.down("n4")
	w.setReplicas(3)
	if replicas, _ := w.wanted(); replicas["n4"] != 128 {
		t.Errorf("up, while n4 is down: %v", replicas)
	}
	w = newManaged(t, 3, 4)
	w.down("n4")
	w.setReplicas(2)
	if replicas, _ := w.wanted(); replicas["n4"] != 128 {
		t.Errorf("down, while n4 is down: %v", replicas)
	}
}

// TestResizeRefused: what cannot be done is named, and nothing changes.
func TestResizeRefused(t *testing.T) {
	f := func(w *world, replicas int, want string) {
		t.Helper()
		made, problem := Propose(w.state, api.PlanRequest{Replicas: replicas}, nil)
		if problem != nil || len(made.Plan.Blocked) != 1 || made.Plan.Blocked[0].Field != "replicas" || !strings.Contains(made.Plan.Blocked[0].Detail, want) || made.Plan.Changes {
			t.Errorf("%v, %+v; want %q", problem, made.Plan, want)
		}
	}
	w := newManaged(t, 2, 3)
	two := 2
	w.apply(ringstate.Settings{MinInSync: &two})
	f(w, 1, "writes need 2 replicas in sync")
	f(newWorld(t), 2, "state none has one replica")
}
