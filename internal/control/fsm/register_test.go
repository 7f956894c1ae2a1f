package fsm

import (
	"bytes"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

func TestRegisterAndPlan(t *testing.T) {
	h := newHistory(t)
	first := h.must(ringstate.Register{Registration: node("n1", 1)})
	if !first.Created || first.Node.Session == "" || h.state.Number != 2 {
		t.Fatalf("got %+v at version %d", first, h.state.Number)
	}
	h.must(ringstate.Register{Registration: node("n2", 2)})
	h.spread("n1", "n2")
	held := h.state.Slots.Held()
	if held[0] != 128 || held[1] != 128 {
		t.Fatalf("got %v", held)
	}
	change, problem := h.state.History().Change(3)
	if problem != nil || change.Status != api.ChangeDone || change.Progress.Total != 256 || change.Last.Number != h.state.Number {
		t.Fatalf("got %+v, %v", change, problem)
	}
	if want := change.Want(); len(want) != 256 || want[0][0] != "n1" || want[1][0] != "n2" {
		t.Fatalf("got %v", want)
	}
}

func TestReregister(t *testing.T) {
	disk := func(store byte, boot uint64, nonce string) api.Registration {
		r := node("n1", 1)
		r.StoreID, r.Boot, r.Nonce = api.StoreID(bytes.Repeat([]byte{store}, 32)), boot, nonce
		return r
	}
	memory := func(store byte, nonce string) api.Registration {
		r := disk(store, 0, nonce)
		r.Volatile = true
		return r
	}
	replace := disk('b', 1, "y")
	replace.Replace = true
	moved := node("n1", 9)
	type step struct {
		status api.NodeStatus // of the node before the second registration
		again  api.Registration
		want   api.Code
	}
	f := func(name string, first api.Registration, s step) {
		t.Helper()
		h := newHistory(t)
		session := h.must(ringstate.Register{Registration: first}).Node.Session
		if s.status != api.NodeUp {
			h.must(ringstate.Status{Transitions: []ringstate.Transition{{Node: "n1", Session: session, Status: s.status}}})
		}
		if s.want != "" {
			h.refuse(s.want, ringstate.Register{Registration: s.again})
			return
		}
		if result := h.must(ringstate.Register{Registration: s.again}); result.Created || h.state.Nodes.Get("n1").Status != api.NodeUp {
			t.Errorf("%s: got %+v", name, result)
		}
	}
	f("same again", node("n1", 1), step{api.NodeUp, node("n1", 1), ""})
	f("other address while up", node("n1", 1), step{api.NodeUp, moved, api.CodeNodeIDInUse})
	f("other address when down", node("n1", 1), step{api.NodeDown, moved, ""})
	f("next boot", disk('a', 1, "x"), step{api.NodeUp, disk('a', 2, "y"), ""})
	f("same boot, same process", disk('a', 1, "x"), step{api.NodeUp, disk('a', 1, "x"), ""})
	f("same boot, other process", disk('a', 1, "x"), step{api.NodeUp, disk('a', 1, "y"), api.CodeStaleBoot})
	f("earlier boot", disk('a', 3, "x"), step{api.NodeDown, disk('a', 2, "y"), api.CodeStaleBoot})
	f("other store while up", disk('a', 1, "x"), step{api.NodeUp, disk('b', 1, "y"), api.CodeNodeIDInUse})
	f("other store when down", disk('a', 1, "x"), step{api.NodeDown, disk('b', 1, "y"), api.CodeNodeIDInUse})
	f("replaced when down", disk('a', 1, "x"), step{api.NodeDown, replace, ""})
	f("replaced while up", disk('a', 1, "x"), step{api.NodeUp, replace, api.CodeNodeIDInUse})
	f("memory, alive", memory('a', "x"), step{api.NodeUp, memory('b', "y"), api.CodeNodeAlive})
	f("memory, silent", memory('a', "x"), step{api.NodeSuspect, memory('b', "y"), ""})
	f("memory, down", memory('a', "x"), step{api.NodeDown, memory('b', "y"), ""})
}

func TestRegistrationMustFitTheClustersState(t *testing.T) {
	f := func(want api.Code, field string, edit func(*api.Registration)) {
		t.Helper()
		h := managed(t, 2)
		registration := onDisk("n1", 1, 'a', 1).Registration
		edit(&registration)
		if problem := h.apply(ringstate.Register{Registration: registration}).Problem; problem == nil || problem.Code != want || problem.Field != field {
			t.Errorf("got %v, want %s in %s", problem, want, field)
		}
	}
	f(api.CodeServiceMismatch, "state", func(r *api.Registration) { r.State = "" })
	f(api.CodeServiceMismatch, "state", func(r *api.Registration) { r.State = api.StateHooks })
	f(api.CodeInvalid, "lease", func(r *api.Registration) { r.Lease = api.LeaseNone })
	f(api.CodeInvalid, "store_id", func(r *api.Registration) { r.StoreID = "" })
	newHistory(t).refuse(api.CodeServiceMismatch, onDisk("n1", 1, 'a', 1))
	reset := onDisk("n1", 1, 'a', 1)
	reset.Registration.OnDown = api.OnDownReset
	if h := managed(t, 1); h.must(reset).Node.ResetsOnDown() {
		t.Error("a node of a managed cluster resets")
	}
}

func TestRestartOfANode(t *testing.T) {
	h := threeNodes(t, 2)
	again := onDisk("n1", 1, 'a', 1)
	session := h.must(again).Node.Session
	h.expect(0, "1 [n1 n2] want [n1 n2]")
	if next := h.must(onDisk("n1", 1, 'a', 2)).Node.Session; next == session {
		t.Error("a new process has the old session")
	}
	h.expect(0, "2 [n2 n1] want [n1 n2]") // still in sync, but no longer primary
	h.expect(2, "1 [n3 n1] want [n3 n1]")
	single := threeNodes(t, 1)
	single.must(onDisk("n1", 1, 'a', 2))
	single.expect(0, "2 [n1] want [n1]")
}

// TestReturnOfAnOldStore: a node's store is replaced, and then the old store is used again. That is a new process too, so it
// becomes primary in a new epoch.
func TestReturnOfAnOldStore(t *testing.T) {
	h := threeNodes(t, 1)
	other := onDisk("n1", 1, 'b', 1)
	other.Registration.Replace = true
	h.status("n1", api.NodeDown)
	h.must(other)
	h.expect(0, "1 [n1] want [n1]")
	h.status("n1", api.NodeDown)
	old := onDisk("n1", 1, 'a', 2)
	old.Registration.Replace = true
	h.must(old)
	h.expect(0, "2 [n1] want [n1]")
}
