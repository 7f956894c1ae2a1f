package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// TestRestartOfAStoreInMemory: a new process has an empty store, so the node leaves the in-sync sets. OnLastCopy says what
// happens to slots without another replica.
func TestRestartOfAStoreInMemory(t *testing.T) {
	start := func(onLastCopy api.OnLastCopy, replicas int) *script {
		h := managed(t, replicas)
		h.must(ringstate.Settings{OnLastCopy: &onLastCopy})
		h.must(inMemory("n1", 1, 'a'))
		h.must(inMemory("n2", 2, 'a'))
		h.want(h.rows("n1 n2", "n2 n1"))
		h.status("n1", api.NodeSuspect)
		h.must(inMemory("n1", 1, 'b'))
		return h
	}
	h := start(api.OnLastCopyWait, 2)
	h.expect(0, "2 [n2] want [n1 n2]")
	h.expect(1, "2 [n2] want [n2 n1]")
	if change := h.newest(); change.Kind != "replace" || change.Lossy {
		t.Errorf("history says %+v", change)
	}
	h = start(api.OnLastCopyWait, 1)
	h.expect(0, "1 [n1] want [n1]")
	if got := h.propose("n1", 0, "abort", "n1"); got == "" {
		t.Error("the new store was accepted as the old one")
	}
	h.must(ringstate.Force{Slot: 0, Node: "n1"})
	h.expect(0, "2 [n1] want [n1]")
	if change := h.newest(); !change.Lossy || !strings.Contains(change.Detail, "unfenced") || change.Cause() != "force slot 0 to n1" {
		t.Errorf("history says %+v", change)
	}
	h = start(api.OnLastCopyRecreate, 1)
	h.expect(0, "2 [n1] want [n1]")
	h.expect(1, "1 [n2] want [n2]")
	if change := h.newest(); !change.Lossy || h.state.Ring().SlotConfig(0).ISR[0].Store != storeOf("n1", 'b') {
		t.Errorf("history says %+v", change)
	}
}

// TestRestartOfAllStoresInMemory: all processes with a replica of a slot in memory end at the same time. The last copy is
// lost only when each of them was replaced by a new process, in any order.
func TestRestartOfAllStoresInMemory(t *testing.T) {
	f := func(onLastCopy api.OnLastCopy, first, second string, recreated bool) {
		t.Helper()
		h := managed(t, 2)
		h.must(ringstate.Settings{OnLastCopy: &onLastCopy})
		h.must(inMemory("n1", 1, 'a'))
		h.must(inMemory("n2", 2, 'a'))
		h.want(h.rows("n1 n2", "n2 n1"))
		var ended []ringstate.Transition
		for _, id := range []api.NodeID{"n1", "n2"} {
			ended = append(ended, ringstate.Transition{Node: id, Session: h.state.Nodes.Get(id).Session, Status: api.NodeDown})
		}
		h.must(ringstate.Status{Transitions: ended})
		ports := map[string]int{"n1": 1, "n2": 2}
		h.must(inMemory(first, ports[first], 'b'))
		if change := h.newest(); change.Lossy {
			t.Errorf("%s registered first: history says %+v, but the other node may still have the slots", first, change)
		}
		h.must(inMemory(second, ports[second], 'b'))
		if change := h.newest(); change.Lossy != recreated || !strings.Contains(change.Detail, fmt.Sprint(h.state.Slots.Count())) {
			t.Errorf("%s registered last: history says %+v of %d slots", second, change, h.state.Slots.Count())
		}
		for slot := range h.state.Slots.Count() {
			config := h.state.Ring().SlotConfig(api.Slot(slot))
			if served := config.PrimaryReplica().Store == storeOf(string(config.Primary), 'b'); served != recreated {
				t.Fatalf("%s registered first: slot %d is %+v", first, slot, config)
			}
		}
	}
	f(api.OnLastCopyRecreate, "n1", "n2", true)
	f(api.OnLastCopyRecreate, "n2", "n1", true)
	f(api.OnLastCopyWait, "n1", "n2", false)
}
