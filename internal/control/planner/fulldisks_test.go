package planner

import (
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

func TestForFullDisks(t *testing.T) {
	w := newManaged(t, 2, 3)
	long := w.now.Add(-time.Minute)
	full, roomy := Disk{IsFull: true, Since: long, Used: 100}, Disk{Since: long, Room: 1000, Used: 100}
	drain, undrain := ringstate.Drain{Node: "n1", On: true, DiskFull: true}, ringstate.Drain{Node: "n1", DiskFull: true}
	f := func(name string, want ringstate.Drain, n1, n2, n3 Disk) {
		t.Helper()
		if got, _ := ForFullDisks(w.state, map[api.NodeID]Disk{"n1": n1, "n2": n2, "n3": n3}, w.now); got != want {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
	f("all have room", ringstate.Drain{}, roomy, roomy, roomy)
	f("one is full", drain, full, roomy, roomy)
	f("only for a moment", ringstate.Drain{}, Disk{IsFull: true, Since: w.now}, roomy, roomy)
	f("too few are left for the replicas", ringstate.Drain{}, full, full, roomy)
	f("the others would be full", ringstate.Drain{}, full, Disk{Room: 60}, Disk{Room: 60})

	w.apply(drain)
	f("still full", ringstate.Drain{}, full, roomy, roomy)
	f("room only because its slots have left", ringstate.Drain{}, Disk{Since: long, Room: 50}, roomy, roomy)
	f("room for its share", undrain, Disk{Since: long, Room: 90}, roomy, roomy)
	w.apply(undrain)
	if node := w.state.Nodes.Get("n1"); node.Draining || node.DiskFull {
		t.Errorf("after the drain has ended: %+v", node)
	}

	w.apply(drain)
	w.apply(ringstate.Drain{Node: "n1", On: true})
	f("an operator has drained it, too", ringstate.Drain{}, roomy, roomy, roomy)
	if w.apply(undrain); !w.state.Nodes.Get("n1").Draining {
		t.Error("the leader has ended the drain of an operator")
	}

	w.apply(ringstate.Drain{Node: "n1"})
	w.maintain("n1", time.Hour)
	f("in maintenance", ringstate.Drain{}, full, roomy, roomy)

	w = newAuto(t, 3)
	tight := Disk{Since: long, Room: 10, Used: 100}
	f("the two others have every slot", drain, full, tight, tight)
	f("a write would be on one disk", ringstate.Drain{}, full, full, roomy)
	w.apply(drain)
	w.planAll()
	w.reconcile(1 << 20)
	w.expectNumbers(3, 2)
	if held := w.state.Slots.InSync()[w.state.Nodes.Get("n1").Index]; held > 0 {
		t.Errorf("the full node still blocks the writes of %d slots", held)
	}
	f("room for a part of the slots", ringstate.Drain{}, Disk{Since: long, Room: 100}, roomy, roomy)
	f("room for all slots", undrain, Disk{Since: long, Room: 130}, roomy, roomy)

	w = newManaged(t, 3, 3)
	f("an operator has chosen three replicas", ringstate.Drain{}, full, roomy, roomy)
}
