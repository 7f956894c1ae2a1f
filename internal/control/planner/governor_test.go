package planner

import (
	"fmt"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

func TestGovernorHoldsFailures(t *testing.T) {
	w := newWorld(t)
	for i := range 8 {
		w.register(fmt.Sprintf("n%d", i), api.OnDownReset)
	}
	w.now = w.now.Add(time.Minute)
	w.settle()
	for i := range 5 {
		w.down(fmt.Sprintf("n%d", i))
	}
	w.settle() // two of eight nodes may lose their slots within the window
	w.expectHeld("n0:0", "n1:0", "n2:32", "n3:32", "n4:32", "n5:54", "n6:53", "n7:53")
	if held := len(w.state.History().HeldChanges()); held != 3 {
		t.Fatalf("%d changes are held", held)
	}
	w.now = w.now.Add(time.Hour)
	w.expectMoved(w.settle(), -1) // held changes wait for an operator, however long
	w.apply(ringstate.Drain{Node: "n2", On: true})
	w.expectMoved(w.settle(), 32)
	if held := len(w.state.History().HeldChanges()); held != 2 {
		t.Fatalf("%d changes are held", held)
	}
}

// TestStoppedNodesAreNotFailures: the governor does not limit nodes that stop on purpose.
func TestStoppedNodesAreNotFailures(t *testing.T) {
	w := newWorld(t)
	for _, id := range []string{"n1", "n2", "n3"} {
		w.register(id, api.OnDownReset)
	}
	w.now = w.now.Add(4 * time.Second)
	w.settle()
	for _, id := range []api.NodeID{"n1", "n2"} {
		w.apply(ringstate.Status{Transitions: []ringstate.Transition{{Node: id, Session: w.state.Nodes.Get(id).Session, Status: api.NodeDown, Left: true}}})
		if w.settle() <= 0 {
			t.Fatalf("the slots of %s were held", id)
		}
	}
	w.expectHeld("n1:0", "n2:0", "n3:256")
}

// TestGovernorIgnoresNodesThatReturned: only nodes that are still down count.
func TestGovernorIgnoresNodesThatReturned(t *testing.T) {
	w := newWorld(t)
	for _, id := range []string{"n1", "n2", "n3"} {
		w.register(id, api.OnDownReset)
	}
	w.now = w.now.Add(4 * time.Second)
	w.settle()
	for round := range 6 {
		id := fmt.Sprintf("n%d", round%3+1)
		w.down(id)
		if moved := w.settle(); moved <= 0 {
			t.Fatalf("round %d: the slots of %s were held", round, id)
		}
		w.apply(ringstate.Register{Registration: w.state.Nodes.Get(api.NodeID(id)).Registration})
		w.now = w.now.Add(4 * time.Second)
		w.settle()
	}
}

// TestGovernorCountsForgottenFailures: more nodes fail than the history keeps changes. The governor must count them all.
func TestGovernorCountsForgottenFailures(t *testing.T) {
	const nodes, failed, allowed = 4400, 2200, 1100
	w := newWorld(t)
	w.apply(fsm.Level{Level: 2})
	for i := range nodes {
		w.apply(ringstate.Register{Registration: api.Registration{
			ID: api.NodeID(fmt.Sprintf("n%04d", i)), Address: fmt.Sprintf("10.0.%d.%d:80", i>>8, i&255), OnDown: api.OnDownReset,
		}})
	}
	w.now = w.now.Add(time.Minute)
	w.settle()
	for first := 0; first < failed; first += failed / 2 { // in two steps, so that the history forgets the first
		var silent []ringstate.Transition
		for _, node := range w.state.Nodes.List()[first : first+failed/2] {
			silent = append(silent, ringstate.Transition{Node: node.Registration.ID, Session: node.Session, Status: api.NodeDown, Reason: "silent"})
		}
		w.apply(ringstate.Status{Transitions: silent})
		w.settle()
	}
	held, replaced := 0, 0
	for _, node := range w.state.Nodes.List() {
		switch {
		case node.Held:
			held++
		case node.Status == api.NodeDown:
			replaced++
		}
	}
	if replaced != allowed || held != failed-allowed {
		t.Errorf("%d nodes lost their slots and %d are held; the governor allows %d", replaced, held, allowed)
	}
}
