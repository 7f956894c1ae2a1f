package fsm

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// ofKind returns the registration of node n1, n2, … with a kind, or without one.
func ofKind(kind api.Kind, id string, boot uint64) ringstate.Register {
	register := onDisk(id, int(id[1]-'0'), 'a', boot)
	if kind != "" {
		register.Registration = register.Registration.WithKind(kind)
	}
	return register
}

func TestFirstNodeDecidesTheKind(t *testing.T) {
	all := []api.Kind{api.KindKV, api.KindSQLite, api.KindMemory, api.KindSQLiteMemory, api.KindGo, "of-a-later-version"}
	for _, first := range all {
		h := managed(t, 2)
		h.must(ofKind(first, "n1", 1))
		h.status("n1", api.NodeDown)
		for _, other := range all {
			if other != first {
				h.refuse(api.CodeServiceMismatch, ofKind(other, "n2", 1))
				h.refuse(api.CodeServiceMismatch, ofKind(other, "n1", 2))
			}
		}
		h.must(ofKind(first, "n2", 1))
		h.must(ofKind("", "n3", 1))
	}
}

// TestFromSidecarToSDK: a service can move between a sidecar and the Go SDK one node at a time, until an operator sets the kind.
func TestFromSidecarToSDK(t *testing.T) {
	f := func(state api.State, first, second api.Kind) {
		t.Helper()
		h, settings := &script{t: t, state: New()}, testSettings()
		settings.State = state
		h.must(Bootstrap{Cluster: testCluster, Settings: settings, Level: api.LevelSupported})
		register := func(kind api.Kind, id string) ringstate.Register {
			command := ofKind(kind, id, 1)
			command.Registration.State = state
			return command
		}
		h.must(register(first, "n1"))
		h.must(register(second, "n2"))
		h.refuse(api.CodeServiceMismatch, register(api.KindKV, "n3"))
		h.must(ringstate.SetKind{Kind: first, Force: true})
		h.refuse(api.CodeServiceMismatch, register(second, "n3"))
	}
	f(api.StateNone, api.KindPlain, api.KindGo)
	f(api.StateNone, api.KindGo, api.KindPlain)
	f(api.StateHooks, api.KindHooks, api.KindGo)
}

func TestKindAfterAllNodesAreRemoved(t *testing.T) {
	h := managed(t, 2)
	h.must(ofKind(api.KindKV, "n1", 1))
	h.must(ringstate.Remove{Node: "n1", Force: true})
	h.must(ofKind(api.KindSQLite, "n2", 1))
}

func TestRefusalOffersOnlyPossibleChanges(t *testing.T) {
	h := managed(t, 2)
	h.must(ofKind(api.KindSQLite, "n1", 1))
	f := func(kind api.Kind, possible bool) {
		t.Helper()
		problem := h.state.Admission().CheckKind(ofKind(kind, "n2", 1).Registration)
		if problem == nil || !strings.Contains(problem.Detail, "stead sidecar --sqlite") || strings.Contains(problem.Next, "set kind="+string(kind)) != possible {
			t.Errorf("%s: got %#v", kind, problem)
		}
	}
	f(api.KindSQLiteMemory, true)
	f(api.KindMemory, true)
	f(api.KindKV, false)
	f(api.KindHooks, false)
}

// TestKindsInAnUpgrade: a stray node that has named its kind first does not keep the cluster's own nodes out. Below KindLevel only the
// leader refuses, because members of earlier versions would accept the command.
func TestKindsInAnUpgrade(t *testing.T) {
	h := &script{t: t, state: New()}
	settings := testSettings()
	settings.State = api.StateManaged
	h.must(Bootstrap{Cluster: testCluster, Settings: settings, Level: clusterinfo.KindLevel - 1})
	h.must(ofKind("", "n1", 1))
	h.must(ofKind(api.KindKV, "n2", 1))
	if problem := h.state.Admission().CheckKind(ofKind(api.KindSQLite, "n1", 2).Registration); problem != nil {
		t.Errorf("the upgraded node is refused: %v", problem)
	}
	if h.state.Admission().CheckKind(ofKind(api.KindMemory, "n3", 1).Registration) == nil {
		t.Error("the leader accepts a third kind")
	}
	h.must(ofKind(api.KindMemory, "n3", 1))
}

// TestKindRoomsCannotBeSet: members that do not know the kind refuse the command, so all must.
func TestKindRoomsCannotBeSet(t *testing.T) {
	h := &script{t: t, state: New()}
	settings := testSettings()
	settings.State = api.StateHooks
	h.must(Bootstrap{Cluster: testCluster, Settings: settings, Level: clusterinfo.KindLevel})
	h.refuse(api.CodeSettingFixed, ringstate.SetKind{Kind: api.KindRooms, Force: true})
	h.must(ringstate.SetKind{Kind: api.KindHooks})
}

func TestSetKind(t *testing.T) {
	h := managed(t, 2)
	h.must(ofKind(api.KindSQLite, "n1", 1))
	h.must(ofKind(api.KindSQLite, "n2", 1))
	h.refuse(api.CodeInvalid, ringstate.SetKind{})
	h.refuse(api.CodeSettingFixed, ringstate.SetKind{Kind: api.KindHooks, Force: true})
	h.refuse(api.CodeSettingFixed, ringstate.SetKind{Kind: api.KindKV, Force: true})
	h.refuse(api.CodeSettingGuarded, ringstate.SetKind{Kind: api.KindMemory})

	h.must(ringstate.SetKind{Kind: api.KindSQLiteMemory})
	if change := h.newest(); change.Detail != "kind: sqlite -> sqlite+memory" || change.Lossy {
		t.Errorf("the history has %+v", change)
	}
	h.must(ofKind(api.KindSQLiteMemory, "n1", 2))
	h.must(ofKind(api.KindSQLite, "n2", 2))
	h.refuse(api.CodeServiceMismatch, ofKind(api.KindSQLite, "n1", 3))
	h.refuse(api.CodeServiceMismatch, ofKind(api.KindSQLite, "n3", 1))

	h.must(ringstate.SetKind{Kind: api.KindSQLite, Force: true})
	if !h.newest().Lossy {
		t.Error("the history does not say that state was given up")
	}
	saved, err := DecodeState(bytes.NewReader(encode(t, h.state)))
	if err != nil {
		t.Fatal(err)
	}
	restored := managed(t, 2)
	restored.restoreState(saved)
	if kinds := restored.state.Nodes.Kinds(); len(kinds) != 1 || kinds[0] != api.KindSQLite {
		t.Errorf("after a restore: %v", kinds)
	}
}

func TestRebuildNeedsNodesThatServeTheState(t *testing.T) {
	lost := managed(t, 2)
	lost.must(ofKind(api.KindSQLite, "n1", 1))
	lost.state.Settings.HashKey = strings.Repeat("7", 32)
	f := func(kind api.Kind, fits bool) {
		t.Helper()
		h := managed(t, 2)
		h.must(ofKind(kind, "n2", 1))
		if problem := (Rebuild{}).check(h.state, lost.state); (problem == nil) != fits {
			t.Errorf("%s: got %v", kind, problem)
		}
	}
	f(api.KindSQLite, true)
	f(api.KindSQLiteMemory, true)
	f(api.KindMemory, false)
	f(api.KindKV, false)
}
