package fsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

func TestFailover(t *testing.T) {
	h := threeNodes(t, 2)
	h.status("n1", api.NodeDown)
	h.expect(0, "2 [n2] want [n1 n2]")
	h.expect(1, "1 [n2 n3] want [n2 n3]")
	h.expect(2, "1 [n3 n1] want [n3 n1]")
	if change := h.newest(); change.Kind != "expire" || change.Progress.Done != 86 || change.Lossy || !strings.Contains(change.Detail, "86 slots went to replicas in sync, 0 wait") {
		t.Errorf("history says %+v", change)
	}
	h.status("n2", api.NodeDown)
	h.expect(0, "2 [n2] want [n1 n2]") // stranded
	h.expect(1, "2 [n3] want [n2 n3]")
	h.must(onDisk("n2", 2, 'a', 2))
	h.expect(0, "3 [n2] want [n1 n2]")
	h.status("n3", api.NodeDown)
	h.status("n2", api.NodeDown)
	h.expect(2, "1 [n3 n1] want [n3 n1]") // both are down
	h.must(onDisk("n1", 1, 'a', 2))
	h.expect(2, "2 [n1] want [n3 n1]")
}

// TestAllNodesStop: all nodes stop, one after another or in one command. Whichever returns alone serves every slot of which it has
// a copy, and no other.
func TestAllNodesStop(t *testing.T) {
	f := func(h *script, back string, batches ...string) {
		t.Helper()
		for _, batch := range batches {
			h.stop(strings.Fields(batch)...)
		}
		h.must(onDisk(back, int(back[1]-'0'), 'a', 2))
		index := h.state.Nodes.Get(api.NodeID(back)).Index
		for number := range h.state.Slots.Count() {
			slot := ring.Slot(number)
			hasCopy := slices.Contains(h.state.Slots.Wanted(slot), index)
			if serves := h.state.Slots.At(slot).Primary == index; serves != hasCopy {
				t.Fatalf("%q stopped, %s is back: slot %d is %s", batches, back, number, h.describeSlot(slot))
			}
		}
	}
	for _, back := range []string{"n1", "n2", "n3"} {
		f(threeNodes(t, 2), back, "n1", "n2", "n3")
		f(threeNodes(t, 2), back, "n3", "n1 n2")
		f(threeNodes(t, 2), back, "n1 n2 n3")
		f(threeNodes(t, 3), back, "n2", "n1", "n3")
	}
}

// TestStoppedStaysInSync: replicas on nodes that stop stay in sync if they will have their state when they return.
func TestStoppedStaysInSync(t *testing.T) {
	h := threeNodes(t, 2)
	h.stop("n1")
	h.expect(0, "2 [n2 n1] want [n1 n2]")
	h.expect(2, "1 [n3 n1] want [n3 n1]")
	h.status("n2", api.NodeDown)
	h.expect(0, "2 [n2 n1] want [n1 n2]") // stranded
	h.must(onDisk("n1", 1, 'a', 2))
	h.expect(0, "3 [n1] want [n1 n2]") // n2 has not said that it stops

	memory := managed(t, 2)
	for i := range 3 {
		memory.must(inMemory(fmt.Sprint("n", i+1), i+1, 'a'))
	}
	memory.want(memory.rows("n1 n2", "n2 n3", "n3 n1"))
	memory.stop("n1")
	memory.expect(0, "2 [n2] want [n1 n2]")
}

// stop has nodes say that they stop, in one command.
func (h *script) stop(ids ...string) {
	h.t.Helper()
	var command ringstate.Status
	for _, id := range ids {
		command.Transitions = append(command.Transitions, ringstate.Transition{
			Node: api.NodeID(id), Session: h.state.Nodes.Get(api.NodeID(id)).Session, Status: api.NodeDown, Left: true,
		})
	}
	h.must(command)
}

// end has the process of a node end.
func (h *script) end(id api.NodeID) {
	h.t.Helper()
	h.must(ringstate.Status{Transitions: []ringstate.Transition{{Node: id, Session: h.state.Nodes.Get(id).Session, Status: api.NodeDown, Ended: true}}})
}

// TestEndedProcess: a node whose process has ended leaves all in-sync sets in the same command, except those of slots that only it
// could serve.
func TestEndedProcess(t *testing.T) {
	h := threeNodes(t, 2)
	h.end("n1")
	h.expect(0, "2 [n2] want [n1 n2]")
	h.expect(1, "1 [n2 n3] want [n2 n3]")
	h.expect(2, "2 [n3] want [n3 n1]")
	h.end("n3")
	h.expect(1, "2 [n2] want [n2 n3]")
	h.expect(2, "2 [n3] want [n3 n1]") // stranded
}

// TestPrimaryMarkedDownExpands: a node that is marked as down, but still runs, adds a replica to the in-sync set. The new
// replica must become primary in the same command, because no later command would check the slot.
func TestPrimaryMarkedDownExpands(t *testing.T) {
	h := threeNodes(t, 2)
	h.proposeOne("n1", api.SlotProposal{Slot: 0, Base: h.state.Slots.At(0).Epoch, Kind: "shrink", ISR: h.members("n1"), Primary: "n1", Silent: true})
	h.status("n1", api.NodeDown)
	epoch := h.state.Slots.At(0).Epoch
	if refusal := h.propose("n1", 0, "expand", "n1 n2"); refusal != "" {
		t.Fatal(refusal)
	}
	h.expect(0, fmt.Sprintf("%d [n2] want [n1 n2]", epoch+2))
	if err := h.state.Check(); err != nil {
		t.Error(err)
	}
}

// TestFailsOver: a node fails over if other nodes have all slots in sync of which it is the primary.
func TestFailsOver(t *testing.T) {
	f := func(h *script, id, lost api.NodeID, want bool) {
		t.Helper()
		if got := h.state.Ring().FailsOver(h.state.Nodes.Get(id), func(other api.NodeID) bool { return other == lost }); got != want {
			t.Errorf("%s fails over if %q is lost: %v", id, lost, got)
		}
	}
	h := threeNodes(t, 2)
	f(h, "n1", "", true)
	f(h, "n1", "n2", false)
	f(h, "n1", "n3", true)
	h.status("n2", api.NodeDown)
	f(h, "n1", "", false)
	f(h, "n3", "", false) // it has taken over slots of n2
	f(threeNodes(t, 1), "n1", "", false)
}

// recordStops records a managed cluster whose nodes stop, crash and return, while changes overtake each other.
func recordStops(t testing.TB) *script {
	h, random := &script{t: t, state: New(), recording: true}, rand.New(rand.NewPCG(7, 8))
	settings := testSettings()
	settings.State, settings.Replicas = api.StateManaged, 2
	h.must(Bootstrap{Cluster: testCluster, Settings: settings, Level: clusterinfo.StopsLevel})
	for i := range 3 {
		h.must(onDisk(fmt.Sprintf("n%d", i+1), i+1, 'a', 1))
	}
	h.want(h.rows("n1 n2", "n2 n3", "n3 n1"))
	h.stop("n1")
	h.stop("n2", "n3")
	for i := range 3 {
		h.must(onDisk(fmt.Sprintf("n%d", i+1), i+1, 'a', 2))
	}
	h.end("n2")
	h.resize(3, 0, "n1 n2 n3", "n2 n3 n1", "n3 n1 n2")
	h.resize(2, 0, "n1 n2", "n2 n3", "n3 n1")
	for range 120 {
		command := randomResize(random, h.state)
		if many, is := command.(ringstate.ProposeSlots); is {
			many.Proposals = many.Proposals[:min(4, len(many.Proposals))]
			command = many
		}
		h.apply(command)
	}
	return h
}

// TestReturnFillsVacancies: a node that returns causes a plan if one that was made without it has left slots with too few replicas.
func TestReturnFillsVacancies(t *testing.T) {
	f := func(row string, want api.ChangeStatus) {
		t.Helper()
		h := threeNodes(t, 2)
		h.status("n1", api.NodeDown)
		h.want(h.rows(row))
		h.must(onDisk("n1", 1, 'a', 2))
		if change := h.newest(); change.Kind != "return" || change.Status != want {
			t.Errorf("with %q wanted, history says %+v", row, change)
		}
	}
	f("n3", api.ChangePending)
	f("n3 n2", api.ChangeDone)
}
