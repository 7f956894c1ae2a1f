package fsm

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
)

func TestRemoveNode(t *testing.T) {
	h := threeNodes(t, 2)
	h.proposeOne("n1", api.SlotProposal{Slot: 0, Base: 1, Kind: "shrink", Primary: "n1", ISR: h.members("n1"), Silent: true})
	h.refuse(api.CodeLastCopy, ringstate.Remove{Node: "n1"})
	h.must(ringstate.Remove{Node: "n3"})
	h.expect(1, "2 [n2] want [n2]")
	h.expect(2, "2 [n1] want [n1]")
	if change := h.newest(); change.Status != api.ChangePending || change.Lossy {
		t.Errorf("history says %+v", change)
	}
	h.must(ringstate.Remove{Node: "n1", Force: true})
	h.expect(0, "3 [] want [n2]")
	if change := h.newest(); !change.Lossy || change.LeavesState != 86 {
		t.Errorf("history says %+v", change)
	}
	h.must(onDisk("n4", 4, 'a', 1))
	h.want(h.rows("n4 n2", "n2 n4"))
	h.expect(0, "4 [n4] want [n4 n2]")
}

// TestRemovedNodesStayRemoved: a removed node cannot register again, neither its running process nor a later one, unless an
// operator allows it or the node has another store.
func TestRemovedNodesStayRemoved(t *testing.T) {
	h := threeNodes(t, 2)
	h.must(ringstate.Remove{Node: "n3"})
	for boot := range uint64(3) {
		h.refuse(api.CodeNodeRemoved, onDisk("n3", 3, 'a', 1+boot))
	}
	running := onDisk("n3", 3, 'a', 1)
	running.Registration.Replace = true
	h.refuse(api.CodeNodeRemoved, running)
	var err error
	if h.state, err = DecodeState(bytes.NewReader(encode(t, h.state))); err != nil {
		t.Fatal(err)
	}
	h.refuse(api.CodeNodeRemoved, onDisk("n3", 3, 'a', 2))
	h.must(onDisk("n4", 4, 'a', 1))
	again := onDisk("n3", 3, 'a', 2)
	again.Registration.Replace = true
	h.must(again)
	h.must(onDisk("n3", 3, 'a', 3))
	h.must(ringstate.Remove{Node: "n3"})
	h.must(onDisk("n3", 3, 'b', 1))
	h.must(ringstate.ApplyPlan{
		PlanBase: h.state.Ring().PlanBase(), BaseChange: h.state.History().NewestChange(), Edits: ringstate.Edits{Remove: []api.NodeID{"n3"}}, Want: wanttable.Pack(h.rows("n1 n2", "n2 n4")),
	})
	h.refuse(api.CodeNodeRemoved, onDisk("n3", 3, 'b', 2))
}

func TestOldestRemovedNodesAreForgotten(t *testing.T) {
	h := managed(t, 1)
	for i := range ringstate.RemovedMax + 1 {
		h.must(onDisk(fmt.Sprintf("m%d", i), 1, 'a', 1))
		h.must(ringstate.Remove{Node: api.NodeID(fmt.Sprintf("m%d", i)), Force: true})
	}
	h.must(onDisk("m0", 1, 'a', 1))
	h.refuse(api.CodeNodeRemoved, onDisk("m1", 2, 'a', 1))
}

// TestPlanThatRemovesANode: the command that removes the node also makes other replicas the primaries of its slots.
func TestPlanThatRemovesANode(t *testing.T) {
	h := threeNodes(t, 2)
	rows := h.rows("n2 n3")
	h.must(ringstate.ApplyPlan{PlanBase: h.state.Ring().PlanBase(), BaseChange: h.state.History().NewestChange(), Edits: ringstate.Edits{Remove: []api.NodeID{"n1"}}, Want: wanttable.Pack(rows)})
	h.expect(0, "2 [n2] want [n2 n3]")
	h.expect(2, "2 [n3] want [n2 n3]")
	if change := h.newest(); change.Kind != "plan" || change.Status != api.ChangeRunning || change.Lossy || h.state.Nodes.Get("n1") != nil {
		t.Errorf("history says %+v", change)
	}
	single := threeNodes(t, 1)
	single.refuse(api.CodeLastCopy, ringstate.ApplyPlan{PlanBase: single.state.Ring().PlanBase(), BaseChange: single.state.History().NewestChange(), Edits: ringstate.Edits{Remove: []api.NodeID{"n1"}}, Want: wanttable.Pack(single.rows("n2"))})
	single.must(ringstate.ApplyPlan{PlanBase: single.state.Ring().PlanBase(), BaseChange: single.state.History().NewestChange(), Edits: ringstate.Edits{Remove: []api.NodeID{"n1"}, Force: true}, Want: wanttable.Pack(single.rows("n2"))})
	single.expect(0, "3 [n2] want [n2]")
	if change := single.newest(); !change.Lossy || change.LeavesState != 86 {
		t.Errorf("history says %+v", change)
	}
}
