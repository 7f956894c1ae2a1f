package planner

import (
	"fmt"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// newCaches returns a cluster of nodes with on_down "reset".
func newCaches(t *testing.T, count int) *world {
	w := newWorld(t)
	for i := range count {
		w.register(fmt.Sprintf("n%d", i+1), api.OnDownReset)
	}
	w.now = w.now.Add(time.Minute)
	w.settle()
	return w
}

func (w *world) maintain(id string, lasts time.Duration) {
	w.t.Helper()
	w.apply(ringstate.Maintenance{Node: api.NodeID(id), For: api.Duration(lasts)})
}

func TestMaintenanceKeepsSlotsUntilItEnds(t *testing.T) {
	w := newCaches(t, 4)
	w.maintain("n1", 15*time.Minute)
	w.down("n1")
	w.expectMoved(w.settle(), -1)
	w.expectHeld("n1:64", "n2:64", "n3:64", "n4:64")
	agenda := NextActions(w.state, policy, w.seen, w.now)
	if want := 15*time.Minute - time.Millisecond; agenda.Wait != want || len(agenda.Hold) != 0 {
		t.Fatalf("got %+v, want to wait %v", agenda, want)
	}
	w.apply(ringstate.Rebalance{}) // other plans do not move its slots either
	w.expectMoved(w.settle(), 0)
	w.expectHeld("n1:64", "n2:64", "n3:64", "n4:64")
	w.now = w.now.Add(15 * time.Minute)
	w.expectMoved(w.settle(), 64)
	change, _ := w.state.History().Change(w.state.History().NewestChange() - 1)
	if change.Kind != "expire" || change.Status != api.ChangeDone || !change.Lossy {
		t.Errorf("got %+v", change)
	}
}

func TestMaintenanceEndedEarly(t *testing.T) {
	w := newCaches(t, 4)
	w.maintain("n1", 15*time.Minute)
	w.down("n1")
	w.expectMoved(w.settle(), -1)
	w.maintain("n1", 0)
	w.expectMoved(w.settle(), 64)
	w.expectHeld("n1:0", "n2:86", "n3:85", "n4:85")
}

// TestReturnFromMaintenance: when the node returns, its expiry is superseded and no slot moves.
func TestReturnFromMaintenance(t *testing.T) {
	w := newCaches(t, 3)
	w.maintain("n1", 15*time.Minute)
	w.down("n1")
	expired := w.state.History().NewestChange()
	w.settle()
	w.apply(ringstate.Register{Registration: w.state.Nodes.Get("n1").Registration})
	if change, _ := w.state.History().Change(expired); change.Status != api.ChangeSuperseded {
		t.Errorf("the expiry is %s", change.Status)
	}
	w.now = w.now.Add(time.Hour)
	w.expectMoved(w.settle(), 0)
	w.down("n1") // the maintenance has ended
	if w.settle() <= 0 {
		t.Error("the end of the maintenance was not noticed")
	}
}

// TestDrainDuringMaintenance: a drain moves the slots of a node in maintenance.
func TestDrainDuringMaintenance(t *testing.T) {
	w := newCaches(t, 4)
	w.maintain("n1", 15*time.Minute)
	w.down("n1")
	w.settle()
	w.apply(ringstate.Drain{Node: "n1", On: true})
	w.expectMoved(w.settle(), 64)
	if pending := w.state.History().Pending(); len(pending) != 0 {
		t.Errorf("still pending: %+v", pending)
	}
	w.down("n2") // the governor does not count the drained node
	w.expectMoved(w.settle(), 86)
}

// TestGovernorCountsFromTheEndOfMaintenance: nodes in maintenance do not count. If it ends and they are still down, they
// count as nodes that failed at that time.
func TestGovernorCountsFromTheEndOfMaintenance(t *testing.T) {
	w := newCaches(t, 8)
	for _, id := range []string{"n1", "n2", "n3", "n4", "n5"} {
		w.maintain(id, 10*time.Minute)
		w.down(id)
	}
	w.expectMoved(w.settle(), -1)
	w.down("n6") // the only one that counts
	w.expectMoved(w.settle(), 32)
	w.now = w.now.Add(10 * time.Minute)
	w.settle()
	for range 5 {
		w.now = w.now.Add(time.Second)
		w.settle()
	}
	if held := len(w.state.History().HeldChanges()); held != 3 {
		t.Errorf("%d changes are held, want 3: two of eight are allowed", held)
	}
}

// TestMaintenanceByTheStatesClock: the maintenance ends by the state's clock, even if the leader's is slow.
func TestMaintenanceByTheStatesClock(t *testing.T) {
	w := newCaches(t, 4)
	w.maintain("n1", 15*time.Minute)
	w.down("n1")
	w.apply(ringstate.Rebalance{})
	behind := w.now.Add(-time.Hour)
	agenda := NextActions(w.state, policy, w.seen, behind)
	if agenda.Wait <= 0 || agenda.Wait > 15*time.Minute {
		t.Errorf("a leader with a slow clock waits %v", agenda.Wait)
	}
}
