package planner

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/balance"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// loadsWithRoom returns reports in which each slot takes 1 MB on a disk, twice its size. The nodes from n1 on have so many MB of room.
func (w *world) loadsWithRoom(rooms ...uint64) *balance.Loads {
	loads := &balance.Loads{Slots: slices.Repeat([]balance.SlotLoad{{Bytes: 500_000}}, w.state.Slots.Count()), Disks: map[api.NodeID]balance.Disk{}}
	held, _ := w.wanted()
	for i, room := range rooms {
		id := api.NodeID(fmt.Sprint("n", i+1))
		loads.Disks[id] = balance.Disk{IsKnown: true, Used: uint64(held[id]) * 1e6, Room: room * 1e6}
	}
	return loads
}

// planWithRoom plans the pending changes as the leader does, lets the slots move, and returns how many replicas each node has.
func (w *world) planWithRoom(rooms ...uint64) map[api.NodeID]int {
	w.t.Helper()
	command, _ := CommandWithLoads(w.state, NextActions(w.state, Policy{}, nil, w.now).Plan, w.loadsWithRoom(rooms...))
	w.apply(command)
	w.finish()
	if w.state.Placement.HasHomes() {
		w.t.Error("the plan has made exceptions")
	}
	held, _ := w.wanted()
	return held
}

func TestJoinGetsWhatFits(t *testing.T) {
	f := func(room uint64, want int, zones ...string) {
		t.Helper()
		w := newManaged(t, 2, 3, zones...)
		w.finish()
		before, _ := w.wanted()
		w.join("n4", "c")
		held := w.planWithRoom(1000, 1000, 1000, room)
		if held["n4"] != want || held["n1"]+held["n2"]+held["n3"] != 512-want || held["n1"] > before["n1"] || held["n2"] > before["n2"] {
			t.Errorf("with %d MB, the nodes have %v replicas", room, held)
		}
		w.apply(ringstate.Rebalance{})
		if held := w.planWithRoom(1000, 1000, 1000, room-uint64(want)); held["n4"] != want {
			t.Errorf("with %d MB, the next plan leaves %v", room, held)
		}
		w.apply(ringstate.Rebalance{})
		if held := w.planWithRoom(1000, 1000, 1000, 1000); held["n4"] != 128 {
			t.Errorf("with a larger disk: %v", held)
		}
	}
	f(1000, 128)
	f(50, 40)
	f(50, 40, "a", "a", "b")
	f(0, 0)
}

func TestDrainNeedsRoom(t *testing.T) {
	f := func(zones []string, want string, rooms ...uint64) {
		t.Helper()
		w := newManaged(t, 2, 4, zones...)
		w.finish()
		problem := CheckDrain(w.state, "n1", w.loadsWithRoom(rooms...))
		if (problem == nil) != (want == "") || problem != nil && !strings.Contains(problem.Detail, want) {
			t.Fatalf("%v: %v; want %q", rooms, problem, want)
		}
		if problem != nil {
			return
		}
		w.apply(ringstate.Drain{Node: "n1", On: true})
		held := w.planWithRoom(rooms...)
		for i, room := range rooms {
			if got := held[api.NodeID(fmt.Sprint("n", i+1))]; got > 128+int(room) || held["n1"] > 0 {
				t.Errorf("%v: the nodes have %v replicas", rooms, held)
			}
		}
	}
	f(nil, "")
	f(nil, "", 0, 1000, 1000, 1000)
	f(nil, "", 0, 5, 1000, 1000)
	f(nil, "", 0, 50, 50, 50) // above 80 %, because no disk is emptier
	f(nil, "and has room for 30.0 MB", 0, 30, 30, 30)
	f([]string{"a", "b"}, "node n3 would need 128.0 MB more on its disk, and has room for 100.0 MB", 0, 1000, 100, 1000)
}

func TestMoveAndPinNeedRoom(t *testing.T) {
	w := newManaged(t, 1, 2)
	w.finish()
	made, _ := Propose(w.state, pinRequest("acme", "n1", false), nil)
	after, _ := w.state.Preview(made.Command)
	slot := after.Placement.Pins[0].Slot
	from, to := w.state.Ring().SlotConfig(slot).Primary, api.NodeID("n1")
	if from == to {
		to = "n2"
	}
	f := func(ask api.PlanRequest, room uint64, node api.NodeID, isBlocked bool) {
		t.Helper()
		made, problem := ProposeWithLoads(w.state, ask, nil, w.loadsWithRoom(room, room))
		after, _ := w.state.Preview(made.Command)
		if problem != nil || (len(made.Plan.Blocked) > 0) != isBlocked || after.Ring().SlotConfig(slot).Want[0] != node {
			t.Errorf("%+v with %d MB: %v, %+v, to %v", ask, room, problem, made.Plan.Blocked, after.Ring().SlotConfig(slot).Want)
		}
	}
	move := api.PlanRequest{Move: []api.SlotMove{{Slot: slot, Node: to}}}
	f(move, 1, to, false)
	f(move, 0, to, true)
	f(pinRequest("acme", to, false), 1, to, false)
	f(pinRequest("acme", to, false), 0, to, true)
	f(pinRequest("acme", from, false), 0, from, false)
	f(pinRequest("acme", from, true), 100, from, true) // the other slots have to leave
}
