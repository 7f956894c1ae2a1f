package fsm

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// reportConfigs registers a node, which starts for the boot-th time, and reports the configurations of an earlier state in
// which the node is in sync.
func (h *script) reportConfigs(id string, port int, boot uint64, last *State) {
	h.t.Helper()
	session := h.must(onDisk(id, port, 'a', boot)).Node.Session
	var configs []api.SlotConfig
	for _, config := range last.Ring().SlotsSince(0, true) {
		if slices.ContainsFunc(config.ISR, func(r api.Replica) bool { return r.Node == api.NodeID(id) }) {
			configs = append(configs, config)
		}
	}
	h.must(h.state.Ring().ReportOfConfigs(api.NodeID(id), session, last.Version(), configs))
}

// loseAndRestore restores a saved state into a control plane that has lost everything since, and returns the lost state.
func (h *script) loseAndRestore(saved *State) (lost *State) {
	h.t.Helper()
	lost, h.state = h.state, saved
	h.restoreState(saved)
	return lost
}

// TestRestoredSlotsWaitForAllNodes: no slot is served until every registered node has reported. Then the newest in-sync set
// serves it.
func TestRestoredSlotsWaitForAllNodes(t *testing.T) {
	h := threeNodes(t, 2)
	saved := h.state
	h.must(ringstate.Drain{Node: "n1", On: true})
	h.want(h.rows("n2 n3"))
	for _, step := range [][3]string{{"n1", "expand", "n1 n2 n3"}, {"n2", "transfer", "n2 n3"}} {
		if got := h.propose(step[0], 0, step[1], step[2]); got != "" {
			t.Fatal(got)
		}
	}
	last := h.loseAndRestore(saved)
	const floor = 1 << 32
	if h.state.Slots.Recovering() != 256 || h.state.Slots.At(0).Epoch != floor+1 {
		t.Fatalf("%d recover, slot 0 is %s", h.state.Slots.Recovering(), h.describeSlot(0))
	}
	h.reportConfigs("n1", 1, 1, saved)
	h.expect(0, "4294967297 [] recovering want [n1 n2]")
	h.reportConfigs("n2", 2, 1, last)
	h.expect(0, "4294967298 [] recovering want [n1 n2]") // n2 reported a newer configuration
	h.expect(3, "4294967297 [] recovering want [n1 n2]") // n3 may still do so
	if h.propose("n2", 0, "abort", "n2 n3") == "" {
		t.Error("a proposal for a slot in recovery was accepted")
	}
	if got := fmt.Sprint(h.state.Ring().Awaiting(), h.state.Ring().RecoveringFrom("n3"), h.state.Ring().RecoveringFrom("n2")); got != "[n3] 256 171" {
		t.Errorf("awaited: %s", got)
	}
	h.reportConfigs("n3", 3, 1, last)
	h.expect(0, "4294967299 [n2 n3] want [n1 n2]")
	h.expect(1, "4294967298 [n2 n3] want [n2 n3]")
	h.expect(3, "4294967298 [n1 n2] want [n1 n2]")
	if h.state.Ring().InRecovery() {
		t.Errorf("still awaited: %v", h.state.Ring().Awaiting())
	}
	h.refuse(api.CodeInvalid, ringstate.Report{Node: "n1", Session: h.state.Nodes.Get("n1").Session, Version: h.state.Version()})
}

// TestFailoverUnknownToThePrimary: n1 proposed to add n2 to the in-sync set, and was marked as down before it learned that
// this was accepted. n2 became primary. The configuration that n1 reports names only n1.
func TestFailoverUnknownToThePrimary(t *testing.T) {
	h := threeNodes(t, 1)
	saved := h.state
	h.want(h.rows("n1 n2"))
	if got := h.propose("n1", 0, "expand", "n1 n2"); got != "" {
		t.Fatal(got)
	}
	h.must(ringstate.Status{Transitions: []ringstate.Transition{{Node: "n1", Session: h.state.Nodes.Get("n1").Session, Status: api.NodeDown}}})
	h.expect(0, "3 [n2] want [n1]")
	last := h.loseAndRestore(saved)
	h.reportConfigs("n1", 1, 1, saved)
	h.reportConfigs("n3", 3, 1, last)
	h.expect(0, "4294967297 [] recovering want [n1]")
	h.reportConfigs("n2", 2, 1, last)
	h.expect(0, "4294967299 [n2] want [n1]")
}

// TestRecoveryWithoutALostNode: after a node is removed by force, no slot waits for its report. State that only it had is
// lost.
func TestRecoveryWithoutALostNode(t *testing.T) {
	h := threeNodes(t, 2)
	last := h.restoreState(h.state)
	h.reportConfigs("n1", 1, 1, last)
	h.reportConfigs("n2", 2, 1, last)
	h.expect(0, "4294967297 [] recovering want [n1 n2]")
	h.expect(2, "4294967297 [] recovering want [n3 n1]")
	h.must(ringstate.Force{Slot: 5, Node: "n1"})
	h.expect(5, "4294967298 [n1] want [n3 n1]")
	h.refuse(api.CodeConflict, ringstate.Force{Slot: 8, Node: "n3"}) // it has not registered since the restore
	h.refuse(api.CodeLastCopy, ringstate.Remove{Node: "n3"})
	h.must(ringstate.Remove{Node: "n3", Force: true})
	if change, _ := h.state.History().Change(h.newest().ID - 1); !change.Lossy || change.LeavesState != 0 {
		t.Errorf("history says %+v", change)
	}
	h.expect(0, "4294967298 [n1 n2] want [n1 n2]")
	h.expect(2, "4294967298 [n1] want [n1]")
	h.expect(1, "4294967298 [n2] want [n2]")
	if h.state.Ring().InRecovery() {
		t.Errorf("still awaited: %v", h.state.Ring().Awaiting())
	}
}

// TestSlotsWithoutAClaim: a slot that was unassigned when the snapshot was taken waits for reports like the others. So does
// a slot whose only replica was on a removed node.
func TestSlotsWithoutAClaim(t *testing.T) {
	h := managed(t, 1)
	h.must(onDisk("n1", 1, 'a', 1))
	h.must(onDisk("n2", 2, 'a', 1))
	saved := h.state
	h.want(h.rows("n1", "n2"))
	last := h.loseAndRestore(saved)
	h.expect(0, "4294967297 [] recovering want []")
	h.reportConfigs("n1", 1, 1, last)
	h.must(ringstate.Remove{Node: "n1", Force: true})
	if change := h.newest(); !change.Lossy || change.LeavesState != 128 {
		t.Errorf("history says %+v", change)
	}
	h.expect(0, "4294967298 [] recovering want []")
	h.reportConfigs("n2", 2, 1, last)
	h.expect(0, "4294967298 [] want []")
	h.expect(1, "4294967299 [n2] want []")
}

// TestReportsNameUnknownNodes: if a report names a replica on a node that the snapshot does not contain, the slot waits for
// that node too.
func TestReportsNameUnknownNodes(t *testing.T) {
	start := func() *script {
		h := managed(t, 2)
		h.must(onDisk("n1", 1, 'a', 1))
		h.want(h.rows("n1"))
		saved := h.state
		h.must(onDisk("n2", 2, 'a', 1))
		h.want(h.rows("n1 n2"))
		for slot := range ring.Slot(256) {
			h.propose("n1", slot, "expand", "n1 n2")
		}
		last := h.loseAndRestore(saved)
		h.reportConfigs("n1", 1, 1, last)
		h.expect(0, "4294967298 [] recovering want [n1]")
		if got := h.state.Ring().RecoveringFrom("n2"); got != 256 {
			t.Fatalf("%d slots wait for n2", got)
		}
		return h
	}
	h := start()
	last := h.state
	session := h.must(onDisk("n2", 2, 'a', 2)).Node.Session
	if !h.state.Nodes.Get("n2").Awaited {
		t.Error("n2 does not have to report")
	}
	h.must(last.Ring().ReportOfConfigs("n2", session, api.Version{Generation: 1}, nil))
	h.expect(0, "4294967299 [n1 n2] want [n1]")
	h = start()
	h.must(ringstate.Remove{Node: "n2", Force: true})
	h.expect(0, "4294967299 [n1] want [n1]")
	if change, _ := h.state.History().Change(h.newest().ID - 1); change.Kind != "remove" || !change.Lossy {
		t.Errorf("history says %+v", change)
	}
}

// TestRestoreOverANewerState: slots also wait for the replicas that the replaced state names, even if neither the snapshot
// nor a report does.
func TestRestoreOverANewerState(t *testing.T) {
	h := managed(t, 1)
	h.must(onDisk("n1", 1, 'a', 1))
	h.want(h.rows("n1"))
	saved := h.state
	h.must(onDisk("n2", 2, 'a', 1))
	h.want(h.rows("n2"))
	for _, step := range [][3]string{{"n1", "expand", "n1 n2"}, {"n2", "transfer", "n2"}} {
		if got := h.propose(step[0], 0, step[1], step[2]); got != "" {
			t.Fatal(got)
		}
	}
	last := h.restoreState(saved)
	h.reportConfigs("n1", 1, 1, saved)
	h.expect(0, "4294967297 [] recovering want [n1]")
	h.expect(1, "4294967298 [n1] want [n1]")
	h.reportConfigs("n2", 2, 1, last)
	h.expect(0, "4294967298 [n2] want [n1]")
	again := h.restoreState(saved) // the same snapshot, which is of generation 1
	h.reportConfigs("n1", 1, 1, again)
	h.expect(0, "8589934593 [] recovering want [n1]")
}

func TestInvalidReportedConfigurations(t *testing.T) {
	h := threeNodes(t, 2)
	h.restoreState(h.state)
	session := h.must(onDisk("n1", 1, 'a', 1)).Node.Session
	f := func(edit func(*api.SlotConfig)) {
		t.Helper()
		config := api.SlotConfig{Slot: 1, Epoch: 9, Primary: "n1", ISR: h.members("n1 n2")}
		edit(&config)
		h.refuse(api.CodeInvalid, ringstate.Report{Node: "n1", Session: session, Version: api.Version{Generation: 1}, Configs: []api.SlotConfig{config}})
	}
	f(func(c *api.SlotConfig) { c.Slot = 256 })
	f(func(c *api.SlotConfig) { c.Epoch = 1<<32 + 1 })
	f(func(c *api.SlotConfig) { c.ISR = nil })
	f(func(c *api.SlotConfig) { c.Primary = "n3" })
	f(func(c *api.SlotConfig) { c.ISR = h.members("n1 n1") })
	f(func(c *api.SlotConfig) { c.ISR[1].Node = "no spaces" })
}

func TestRunningChangesEndWithTheirGeneration(t *testing.T) {
	h := threeNodes(t, 1)
	h.must(ringstate.Drain{Node: "n1", On: true})
	h.want(h.rows("n2"))
	running := h.newest().ID
	h.restoreState(h.state)
	if change, _ := h.state.History().Change(running); change.Status != api.ChangeSuperseded {
		t.Errorf("the drain is %s", change.Status)
	}
}
