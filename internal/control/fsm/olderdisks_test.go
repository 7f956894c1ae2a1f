package fsm

import (
	"slices"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// marked returns three nodes with two replicas, each of which has reported mark 50.
func marked(t testing.TB) *script {
	h := threeNodes(t, 2)
	var command ringstate.Marks
	for _, node := range h.state.Nodes.List() {
		command.Marks = append(command.Marks, ringstate.NodeMark{Node: node.Registration.ID, Session: node.Session, Mark: 50})
	}
	h.must(command)
	return h
}

// restart registers the next start of a node, with a mark.
func (h *script) restart(id string, mark uint64) Result {
	h.t.Helper()
	command := onDisk(id, int(id[1]-'0'), 'a', h.state.Nodes.Get(api.NodeID(id)).Registration.Boot+1)
	command.Registration.Mark = mark
	return h.must(command)
}

// proposeLog has a node propose with the end of its log, and returns the refusal.
func (h *script) proposeLog(by string, slot ring.Slot, kind string, log api.LogEnd) string {
	h.t.Helper()
	return h.proposeOne(by, api.SlotProposal{Slot: slot, Base: h.state.Slots.At(slot).Epoch, Kind: kind, Primary: api.NodeID(by), ISR: h.members(by), Log: &log})
}

func (h *script) expectUndecided(slot ring.Slot, how api.StoreID, unreported ...api.NodeID) {
	h.t.Helper()
	got := h.state.Ring().Unreported(slot)
	slices.Sort(got)
	if h.state.Slots.At(slot).Undecided() != how || h.state.Ring().SlotHealth(slot, 2) != api.SlotStranded || !slices.Equal(got, unreported) {
		h.t.Errorf("slot %d is %+v and waits for %v, want %s and %v", slot, h.state.Ring().SlotConfig(slot), got, how, unreported)
	}
}

func logAt(seq uint64) api.LogEnd { return api.LogEnd{Seq: seq, Epoch: 1, Followed: 1} }

// TestMarksChangeNoRing: proxies, nodes and plans do not depend on marks.
func TestMarksChangeNoRing(t *testing.T) {
	h := marked(t)
	before := h.state
	h.must(ringstate.Marks{Marks: []ringstate.NodeMark{{Node: "n1", Session: before.Nodes.Get("n1").Session, Mark: 60}, {Node: "n2", Session: "1-1", Mark: 60}, {Node: "n9", Mark: 60}}})
	if after := h.state; after.Version() != before.Version() || after.Ring().PlanBase() != before.Ring().PlanBase() || after.Slots.Index() != before.Slots.Index() {
		t.Error("the ring, the base of plans or the feed has changed")
	}
	if n1, n2 := h.state.Nodes.Get("n1").Mark, h.state.Nodes.Get("n2").Mark; n1 != 60 || n2 != 50 {
		t.Errorf("the marks are %d and %d", n1, n2)
	}
}

func TestOlderDiskLeavesInSyncSets(t *testing.T) {
	f := func(mark uint64, slot0, slot2 string) {
		t.Helper()
		h := marked(t)
		h.must(ringstate.Status{Transitions: []ringstate.Transition{
			{Node: "n1", Session: h.state.Nodes.Get("n1").Session, Status: api.NodeDown},
			{Node: "n2", Session: h.state.Nodes.Get("n2").Session, Status: api.NodeDown},
			{Node: "n3", Session: h.state.Nodes.Get("n3").Session, Status: api.NodeDown},
		}})
		result := h.restart("n1", mark)
		h.expect(0, slot0)
		h.expect(2, slot2)
		if change := h.newest(); (change.Kind == api.ChangeOlderDisk) != (mark == 49) || change.Lossy || result.Node.Mark != max(mark, 50) {
			t.Errorf("with mark %d, history says %+v, and the node has mark %d", mark, change, result.Node.Mark)
		}
	}
	f(49, "3 [n2] want [n1 n2]", "2 [n3] want [n3 n1]")
	f(50, "2 [n1 n2] want [n1 n2]", "2 [n1] want [n3 n1]")
	f(51, "2 [n1 n2] want [n1 n2]", "2 [n1] want [n3 n1]")
	f(0, "2 [n1 n2] want [n1 n2]", "2 [n1] want [n3 n1]") // a node of an earlier version
}

// soleOlder returns a cluster in which n1 has returned with an older disk. It was alone in sync for slot 0, after n2 had failed.
func soleOlder(t testing.TB) *script {
	h := marked(t)
	h.end("n2")
	h.restart("n1", 49)
	return h
}

func TestSoleOlderDiskWaitsForFormerReplica(t *testing.T) {
	h := soleOlder(t)
	if change := h.newest(); !change.Lossy {
		t.Errorf("history says %+v", change)
	}
	h.expectUndecided(0, api.StoreCompared, "n1", "n2")
	h.proposeLog("n1", 0, "compare", logAt(3))
	h.expectUndecided(0, api.StoreCompared, "n2")
	if refusal := h.proposeLog("n3", 0, "compare", logAt(9)); refusal != "not_in_sync" {
		t.Errorf("a node that is not compared: %q", refusal)
	}
	h.refuse(api.CodeLastCopy, ringstate.Remove{Node: "n2"})
	h.must(ringstate.RecreateLost{})
	h.restart("n2", 50)
	h.expectUndecided(0, api.StoreCompared, "n1", "n2")
	h.proposeLog("n2", 0, "compare", logAt(5))
	h.proposeLog("n1", 0, "compare", logAt(3))
	h.expect(0, "6 [n2] want [n1 n2]")
}

// TestFormerReplicaOutlivesFewerReplicas: the number of replicas falls during a power cut, after or before the nodes count as down.
func TestFormerReplicaOutlivesFewerReplicas(t *testing.T) {
	for _, isNoticed := range []bool{true, false} {
		h := marked(t)
		if !isNoticed {
			h.resize(1, 0, "n1", "n3")
		}
		h.end("n2")
		h.end("n1")
		if isNoticed {
			h.resize(1, 0, "n1", "n3")
		}
		h.restart("n1", 49)
		h.expectUndecided(0, api.StoreCompared, "n1", "n2")
	}
}

// TestFormerReplicaOutlivesSurplus: n1 leaves a set that has enough replicas without it. Then the other disks turn out to be older.
func TestFormerReplicaOutlivesSurplus(t *testing.T) {
	f := func(level int, leave func(*script), want ...api.NodeID) {
		t.Helper()
		h := marked(t)
		h.state.Level = level
		h.propose("n1", 0, "expand", "n1 n2 n3")
		h.want(h.rows("n2 n3"))
		leave(h)
		h.restart("n2", 49)
		h.restart("n3", 49)
		h.expectUndecided(0, api.StoreCompared, want...)
	}
	fails := func(h *script) { h.end("n1") }
	handsOver := func(h *script) { h.propose("n2", 0, "transfer", "n2 n3") }
	isRestored := func(h *script) {
		fails(h)
		lost := h.loseAndRestore(h.state)
		for i, id := range []string{"n1", "n2", "n3"} {
			h.reportConfigs(id, i+1, 1, lost)
		}
	}
	for _, leave := range []func(*script){fails, handsOver, isRestored} {
		f(clusterinfo.DiskFaultsLevel, leave, "n1", "n2", "n3")
		f(clusterinfo.DiskFaultsLevel-1, leave, "n2", "n3")
	}
}

// TestReplacedReplicaIsForgotten: a comparison does not wait for a node that has been down since another one took its place.
func TestReplacedReplicaIsForgotten(t *testing.T) {
	h := marked(t)
	h.end("n2")
	h.want(h.rows("n1 n3"))
	h.propose("n1", 0, "expand", "n1 n3")
	h.end("n3")
	h.restart("n1", 49)
	h.expectUndecided(0, api.StoreCompared, "n1", "n3")
}

func TestRemovalEndsTheWaitForALog(t *testing.T) {
	h := soleOlder(t)
	h.must(ringstate.Remove{Node: "n2", Force: true})
	h.proposeLog("n1", 0, "compare", logAt(3))
	h.expect(0, "6 [n1] want [n1]")
}

// TestFormerReplicaOutlivesLastCopy: if the last replica in sync is given up, the slot does not begin empty while an earlier one has a disk.
func TestFormerReplicaOutlivesLastCopy(t *testing.T) {
	recreate := api.OnLastCopyRecreate
	empty := onDisk("n1", 1, 'b', 1)
	empty.Registration.Replace = true
	for _, command := range []Command{empty, ringstate.Remove{Node: "n1", Force: true}} {
		h := marked(t)
		h.must(ringstate.Settings{OnLastCopy: &recreate})
		h.end("n2")
		h.end("n1")
		h.must(command)
		h.expectUndecided(0, api.StoreCompared, "n2")
		if change := h.newest(); !change.Lossy {
			t.Errorf("after %T, history says %+v", command, change)
		}
	}
}

// TestFormerReplicaOutlivesReplacement: api.LostSlotsAdvice works.
func TestFormerReplicaOutlivesReplacement(t *testing.T) {
	empty := onDisk("n1", 1, 'b', 1)
	empty.Registration.Replace = true
	h := marked(t)
	h.end("n2")
	h.end("n1")
	h.must(empty)
	h.end("n1")
	h.must(ringstate.Remove{Node: "n1", Force: true})
	h.expectUndecided(0, api.StoreCompared, "n2")
}

func TestDisputes(t *testing.T) {
	h := marked(t)
	h.proposeLog("n2", 0, "dispute", logAt(5))
	h.expectUndecided(0, api.StoreCompared, "n1", "n2")
	first := h.newest()
	h.proposeLog("n2", 3, "diverge", logAt(5))
	h.expectUndecided(3, api.StoreDiverged, "n1", "n2")
	if first.Kind != api.ChangeOlderDisk || first.Node != "n1" || h.newest().ID != first.ID {
		t.Errorf("history says %+v, then %+v", first, h.newest())
	}
	h.proposeLog("n1", 3, "compare", logAt(5))
	h.restart("n2", 50)
	h.expectUndecided(3, api.StoreDiverged, "n1", "n2")
	h.must(ringstate.Force{Slot: 3, Node: "n1"})
	h.restart("n1", 50)
	if refusal := h.proposeLog("n2", 3, "diverge", logAt(5)); refusal != "given_up" {
		t.Errorf("after force: %q", refusal)
	}
	h.expect(3, "5 [n1] want [n1 n2]")
}

// TestStaleBootNamesTheLaterStart: it does so only where the cluster would recognize the older disk.
func TestStaleBootNamesTheLaterStart(t *testing.T) {
	f := func(level int, want uint64) {
		t.Helper()
		h := marked(t)
		h.restart("n1", 50)
		h.state.Level = level
		older := onDisk("n1", 1, 'a', 1)
		older.Registration.Mark = 3
		if problem := h.apply(older).Problem; problem == nil || problem.Code != api.CodeStaleBoot || problem.Boot != want {
			t.Errorf("at level %d: %+v", level, problem)
		}
	}
	f(clusterinfo.OlderDisksLevel, 2)
	f(clusterinfo.OlderDisksLevel-1, 0)
}
