package planner

import (
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// TestPlansDoNotMoveSlotsInRecovery: after a restore, plans move only slots that wait for no report, even if an operator
// requests more.
func TestPlansDoNotMoveSlotsInRecovery(t *testing.T) {
	w := newWorld(t)
	w.register("n1", api.OnDownWait)
	w.register("n2", api.OnDownReset)
	w.now = w.now.Add(time.Minute)
	if moved := w.settle(); moved != 256 {
		t.Fatalf("%d slots were assigned", moved)
	}
	w.state = w.state.WithNewGeneration(w.state, fsm.GenerationStart{Kind: "restore", Time: w.now, Level: api.LevelSupported})
	waiting := w.state.Slots.Recovering()
	if waiting == 0 || waiting == 256 || !w.state.Nodes.MayReport() {
		t.Fatalf("%d slots recover", waiting)
	}
	proposal, problem := Propose(w.state, api.PlanRequest{Remove: []api.NodeID{"n1"}, Force: true}, nil)
	if blocked := proposal.Plan.Blocked; problem != nil || len(blocked) != 1 || blocked[0].Code != api.CodeConflict || len(proposal.Command.Edits.Remove) > 0 {
		t.Errorf("a plan removes a node whose report is awaited: blocked %+v, %v", blocked, problem)
	}
	w.register("n3", api.OnDownReset)
	w.apply(ringstate.Rebalance{})
	w.now = w.now.Add(time.Minute)
	if moved := w.settle(); moved != 2*(256-waiting)/3 || w.state.Slots.Recovering() != waiting {
		t.Errorf("%d of %d slots moved, %d recover", moved, 256-waiting, w.state.Slots.Recovering())
	}
	w.register("n1", api.OnDownWait) // it cannot report, so registering is enough
	if w.state.Slots.Recovering() != 0 {
		t.Fatalf("%d slots recover", w.state.Slots.Recovering())
	}
	w.apply(ringstate.Register{Registration: api.Registration{ID: "n2", Address: "127.0.0.1:2000", OnDown: api.OnDownReset}})
	if moved := w.settle(); moved < 0 {
		t.Error("no plan was due after the last report")
	}
}

// TestPlansDoNotAddAnAwaitedNode: a node that a plan adds cannot report, and members could not load a snapshot whose slots wait for it.
func TestPlansDoNotAddAnAwaitedNode(t *testing.T) {
	w := newWorld(t)
	w.register("n1", api.OnDownWait)
	w.now = w.now.Add(time.Minute)
	w.settle()
	w.state = w.state.WithNewGeneration(w.state, fsm.GenerationStart{Kind: "restore", Time: w.now, Level: api.LevelSupported})
	w.apply(ringstate.Register{Registration: api.Registration{ID: "n1", Address: "127.0.0.1:2000", Reports: true}})
	slot0OnN2 := []byte{0, 0, 0, 0, 0, 0, 0, 0, 0, 9, 0, 0}
	w.apply(ringstate.Report{Node: "n1", Session: w.state.Nodes.Get("n1").Session, Owners: []api.NodeID{"n2"}, Rows: slot0OnN2})
	proposal, problem := Propose(w.state, api.PlanRequest{Add: []api.PlanAdd{{ID: "n2", Address: "127.0.0.1:2001"}}, Apply: true}, nil)
	if blocked := proposal.Plan.Blocked; problem != nil || len(blocked) != 1 || len(proposal.Command.Edits.Add) > 0 {
		t.Errorf("a plan adds a node whose report is awaited: blocked %+v, %v", blocked, problem)
	}
}
