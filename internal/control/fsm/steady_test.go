package fsm

import (
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// pause makes a node silent, and brings it back.
func (h *script) pause(id api.NodeID) {
	h.t.Helper()
	h.must(ringstate.Status{Transitions: []ringstate.Transition{{Node: id, Session: h.state.Nodes.Get(id).Session, Status: api.NodeDown, Silent: true}}})
	h.status(string(id), api.NodeUp)
}

func TestUnsteady(t *testing.T) {
	f := func(replicas int, before, after Command, want bool) {
		t.Helper()
		h := threeNodes(t, replicas)
		if before != nil {
			h.must(before)
		}
		h.pause("n1")
		if after != nil {
			h.must(after)
		}
		if got := h.state.Nodes.SlotNodes()[0].Unsteady; got != want {
			t.Errorf("got %v", got)
		}
	}
	f(2, nil, nil, true)
	f(1, nil, nil, false)
	f(2, ringstate.Maintenance{Node: "n1", For: api.Duration(time.Hour)}, nil, false)
	f(2, nil, ringstate.MarkSteady{Nodes: []api.NodeID{"n9", "n1"}}, false)
	f(2, nil, onDisk("n1", 1, 'a', 1), true)
	f(2, nil, onDisk("n1", 1, 'a', 2), false)
}

func TestFailoverPrefersSteadyNodes(t *testing.T) {
	f := func(replicas int, want api.NodeID) {
		t.Helper()
		h := threeNodes(t, replicas)
		h.pause("n2")
		h.status("n1", api.NodeDown)
		if got := h.state.Ring().SlotConfig(0).Primary; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	f(3, "n3")
	f(2, "n2")
}

func TestReturnAfterMissedPlan(t *testing.T) {
	f := func(level, want int) {
		t.Helper()
		h := threeNodes(t, 2)
		h.state.Level = level
		h.status("n1", api.NodeDown)
		h.must(onDisk("n4", 4, 'a', 1))
		h.want(h.rows("n1 n2", "n2 n4", "n3 n1"))
		h.status("n1", api.NodeUp)
		if got := len(h.state.History().Pending()); got != want {
			t.Errorf("%d changes are pending, want %d", got, want)
		}
		h.want(h.rows("n1 n2", "n2 n4", "n3 n1", "n4 n3"))
		h.status("n1", api.NodeDown)
		h.status("n1", api.NodeUp)
		if len(h.state.History().Pending()) > 0 {
			t.Error("the second return causes a plan")
		}
	}
	f(clusterinfo.SteadyLevel, 1)
	f(clusterinfo.SteadyLevel-1, 0)
}

func TestReturnLeavesACancelledPlanAlone(t *testing.T) {
	h := threeNodes(t, 2)
	h.state.Level = clusterinfo.SteadyLevel
	h.status("n1", api.NodeDown)
	joined := h.must(onDisk("n4", 4, 'a', 1))
	h.want(h.rows("n1 n2", "n2 n4", "n3 n1"))
	h.must(ringstate.Cancel{Change: joined.Change})
	h.status("n1", api.NodeUp)
	if len(h.state.History().Pending()) > 0 {
		t.Error("the return causes a plan")
	}
}
