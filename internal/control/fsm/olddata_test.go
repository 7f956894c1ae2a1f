package fsm

import (
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

func withHooks(t *testing.T, level int) *script {
	h := &script{t: t, state: New()}
	settings := testSettings()
	settings.State = api.StateHooks
	h.must(Bootstrap{Cluster: testCluster, Settings: settings, Level: level})
	return h
}

// holding returns the registration of node n1, n2, … with hooks, whose service has state of some slots.
func holding(id string, boot uint64, slots ...api.Slot) ringstate.Register {
	register := onDisk(id, int(id[1]-'0'), 'a', boot)
	register.Registration.State, register.Registration.Holds = api.StateHooks, slots
	return register
}

func withOldFiles(id string, boot uint64) ringstate.Register {
	register := onDisk(id, int(id[1]-'0'), 'a', boot)
	register.Registration.Unimported = true
	return register
}

func TestFirstRingFollowsHeldSlots(t *testing.T) {
	h := withHooks(t, api.HoldingsLevel)
	h.must(holding("n1", 1))
	h.must(holding("n2", 1, 0, 1, 2, 2))
	h.must(holding("n3", 1, 3, 255))
	h.refuse(api.CodeExistingData, holding("n4", 1, 4, 3))
	h.refuse(api.CodeRingGeometry, holding("n4", 1, 4, 256))
	h.must(holding("n2", 2, 0, 1, 2)) // it was killed before it got the response
	h.want(h.rows("n1", "n2", "n3"))
	for slot, want := range map[api.Slot]api.NodeID{0: "n2", 1: "n2", 2: "n2", 3: "n3", 255: "n3", 6: "n1"} {
		if got := h.state.Nodes.At(h.state.Slots.At(slot).Primary); got.ID() != want || got.Registration.Holds != nil {
			t.Errorf("slot %d is on %+v, want %s", slot, got, want)
		}
	}
	h.refuse(api.CodeExistingData, holding("n4", 1, 6))
	h.must(holding("n4", 1))
}

func TestOldDataThatCannotBeFollowed(t *testing.T) {
	withHooks(t, api.HoldingsLevel-1).refuse(api.CodeUnsupported, holding("n1", 1, 0))
	register := onDisk("n1", 1, 'a', 1)
	register.Registration.Holds = []api.Slot{0}
	managed(t, 1).refuse(api.CodeExistingData, register)
}

func TestNodeWithOldFilesIsTheOnlyOne(t *testing.T) {
	h := managed(t, 2)
	h.must(withOldFiles("n1", 1))
	h.refuse(api.CodeExistingData, onDisk("n2", 2, 'a', 1))
	h.must(withOldFiles("n1", 2))
	h.status("n1", api.NodeDown)
	h.refuse(api.CodeExistingData, onDisk("n2", 2, 'a', 1))
	h.must(withOldFiles("n1", 3))

	imported := onDisk("n1", 1, 'a', 3) // the same process
	if h.state.Admission().Repeats(imported.Registration) != nil {
		t.Error("the end of the import is taken for a repetition")
	}
	h.must(imported)
	h.must(onDisk("n2", 2, 'a', 1))
	h.refuse(api.CodeExistingData, withOldFiles("n3", 1))
	h.refuse(api.CodeExistingData, withOldFiles("n1", 4))
}
