package fsm

import (
	"slices"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

func (h *script) cutOff(id api.NodeID) {
	h.t.Helper()
	h.must(ringstate.MarkCutOff{CutOff: map[api.NodeID]string{id: "2 of 2 proxies cannot connect to it"}})
}

func cutCluster(t *testing.T) *script {
	h := threeNodes(t, 2)
	h.state.Level = clusterinfo.CutsLevel
	return h
}

func TestCutOffNodeLosesItsPrimaries(t *testing.T) {
	h := cutCluster(t)
	h.cutOff("n1")
	h.expect(0, "2 [n2 n1] want [n1 n2]")
	h.expect(2, "1 [n3 n1] want [n3 n1]")
	marked := h.newest()
	if marked.Kind != api.ChangeKindCutOff || marked.Progress.Done == 0 || h.state.Slots.At(0).MovedBy != marked.ID {
		t.Errorf("slot 0 was moved by change %d, and the newest is %+v", h.state.Slots.At(0).MovedBy, marked)
	}
	if listed := h.state.Nodes.SlotNodes()[0]; !listed.CutOff || !listed.Unsteady {
		t.Errorf("the feed has %+v", listed)
	}
	h.cutOff("n1")
	if h.newest().ID != marked.ID {
		t.Error("a second mark is another change")
	}

	if refusal := h.propose("n1", 0, "transfer", "n1 n2"); refusal != "not_up" {
		t.Errorf("a handover to the node got %q", refusal)
	}
	h.must(ringstate.MarkCutOff{Reconnected: []api.NodeID{"n1", "n9"}})
	reconnected := h.newest().ID
	h.propose("n1", 0, "transfer", "n1 n2")
	h.expect(0, "3 [n1 n2] want [n1 n2]")
	if got := h.state.Slots.At(0).MovedBy; got != reconnected {
		t.Errorf("slot 0 was moved back by change %d, want %d", got, reconnected)
	}
}

func TestCutsOfProxiesAreChanges(t *testing.T) {
	h := cutCluster(t)
	version, before := h.state.Version(), h.newest().ID
	h.must(ringstate.RecordProxyCuts{CutOff: map[api.ProxyID]string{"p1": "it reaches no node"}})
	if got := h.newest().API(); got.Cause != "cutoff proxy p1" || got.Detail != "it reaches no node" || got.Node != "" {
		t.Errorf("the mark is %+v", got)
	}
	h.must(ringstate.RecordProxyCuts{Reconnected: []api.ProxyID{"p1"}})
	if got := h.newest().API(); got.Cause != "reconnect proxy p1" || got.Kind != api.ChangeKindReconnect {
		t.Errorf("its end is %+v", got)
	}
	if h.state.Version() != version {
		t.Errorf("the ring has gone from version %v to %v", version, h.state.Version())
	}
	if !h.state.History().IsNewest(before) {
		t.Error("a condition on the change before fails")
	}
}

func TestCutOffNodeServesWhatNoOtherCan(t *testing.T) {
	h := cutCluster(t)
	h.proposeOne("n1", api.SlotProposal{Slot: 0, Base: 1, Kind: "shrink", Primary: "n1", ISR: h.members("n1"), Silent: true})
	h.cutOff("n1")
	h.expect(0, "2 [n1] want [n1 n2]")
	h.propose("n1", 0, "expand", "n1 n2")
	h.expect(0, "4 [n2 n1] want [n1 n2]")

	h.status("n3", api.NodeDown)
	h.expect(2, "2 [n1] want [n3 n1]")
}

func TestMarkSurvivesARestartAtTheSameAddress(t *testing.T) {
	f := func(port int, want bool) {
		t.Helper()
		h := cutCluster(t)
		h.cutOff("n1")
		h.must(onDisk("n1", port, 'a', 2))
		if got := h.state.Nodes.Get("n1").CutOff != ""; got != want {
			t.Errorf("port %d: marked: %v", port, got)
		}
		ended := h.state.History().Newest(func(change *history.Change) bool { return change.Kind == api.ChangeKindReconnect })
		if (ended == nil) != want {
			t.Errorf("port %d: the end of the mark is %+v", port, ended)
		}
	}
	f(1, true)
	f(9, false)
}

func TestRestartedPrimaryKeepsSlotsFromCutOffNode(t *testing.T) {
	h := cutCluster(t)
	h.cutOff("n1")
	h.must(onDisk("n3", 3, 'a', 2))
	if got := h.state.Ring().SlotConfig(2); got.Primary != "n3" || len(got.ISR) != 2 {
		t.Errorf("got %+v", got)
	}
}

func TestDroppedAsSilent(t *testing.T) {
	h := cutCluster(t)
	f := func(by api.NodeID, base api.Epoch, isSilent bool, want ...api.NodeID) {
		t.Helper()
		proposal := api.SlotProposal{Slot: 0, Base: base, Kind: "shrink", Primary: "n1", ISR: h.members("n1"), Silent: isSilent}
		if got := h.state.Ring().DroppedAsSilent(by, []api.SlotProposal{proposal, proposal}); !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	f("n1", 1, true, "n2")
	f("n1", 1, false)
	f("n1", 7, true)
	f("n3", 1, true)
	h.state.Level = clusterinfo.CutsLevel - 1
	f("n1", 1, true)
}
