package fsm

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// TestSlotsFeedIsComplete checks that a reader of the slots feed knows all present configurations, although it reads the
// feed only when SlotsIndex has risen, and then only what is new.
func TestSlotsFeedIsComplete(t *testing.T) {
	f := func(h *script, command func(*rand.Rand, *State) Command) {
		t.Helper()
		random := rand.New(rand.NewPCG(5, 6))
		known, read := h.state.Ring().SlotsSince(0, true), h.state.Index
		for i := range 300 {
			if i%100 == 50 { // the member restarts
				restored, err := DecodeState(bytes.NewReader(encode(t, h.state)))
				if err != nil {
					t.Fatal(err)
				}
				h.state = restored
			}
			h.applyUnchecked(By("test"), command(random, h.state))
			if h.state.Slots.Index() > read {
				for _, config := range h.state.Ring().SlotsSince(read, false) {
					known[config.Slot] = config
				}
				read = h.state.Index
			}
			for i, config := range h.state.Ring().SlotsSince(0, true) {
				if !reflect.DeepEqual(known[i], config) {
					t.Fatalf("state %s, index %d: the feed, last read at %d, gave %+v, but the slot is %+v",
						h.state.Settings.State, h.state.Index, read, known[i], config)
				}
			}
		}
	}
	f(newHistory(t), randomCommand)
	f(managed(t, 2), randomManaged)
}

func TestChangesOfNodesInTheSlotsFeed(t *testing.T) {
	h := threeNodes(t, 2)
	f := func(published bool, command Command) {
		t.Helper()
		h.must(command)
		if got := h.state.Slots.Index() == h.state.Index; got != published {
			t.Errorf("%T: published %t, want %t", command, got, published)
		}
	}
	weight := 3
	f(false, ringstate.Patch{Node: "n1", Patch: api.NodePatch{Weight: &weight}})
	f(false, ringstate.Rebalance{})
	f(true, ringstate.Status{Transitions: []ringstate.Transition{{Node: "n1", Session: h.state.Nodes.Get("n1").Session, Status: api.NodeDown, Left: true}}})
	nodes := h.state.Nodes.SlotNodes()
	if len(nodes) != 3 || nodes[0] != (api.SlotNode{ID: "n1", Address: "127.0.0.1:1", Store: storeOf("n1", 'a'), Status: api.NodeDown, Left: true}) {
		t.Errorf("got %+v", nodes)
	}
	f(true, onDisk("n1", 1, 'a', 2))
	f(true, onDisk("n1", 1, 'a', 3)) // a new session
	one, tooMany := 1, 9
	f(true, ringstate.Settings{MinInSync: &one})
	h.refuse(api.CodeInvalid, ringstate.Settings{MinInSync: &tooMany})
}
