package fsm

import (
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

func TestExpiryOfNodesThatReset(t *testing.T) {
	h := newHistory(t)
	reset := node("cache", 1)
	reset.OnDown = api.OnDownReset
	cache := h.must(ringstate.Register{Registration: reset}).Node.Session
	kv := h.must(ringstate.Register{Registration: node("kv", 2)}).Node.Session
	h.spread("cache", "kv")
	h.must(ringstate.Status{Transitions: []ringstate.Transition{
		{Node: "cache", Session: cache, Status: api.NodeDown, Reason: "silent"},
		{Node: "kv", Session: kv, Status: api.NodeDown, Reason: "silent"},
	}})
	pending := h.state.History().Pending()
	if len(pending) != 1 || pending[0].Node != "cache" {
		t.Fatalf("only the node that resets needs a plan, got %+v", pending)
	}
	h.must(ringstate.Hold{Changes: h.state.History().PendingIDs(), Reason: "too many"})
	if !h.state.Nodes.Get("cache").Held || len(h.state.History().HeldChanges()) != 1 {
		t.Fatal("the node is not held")
	}
	h.must(ringstate.Register{Registration: reset})
	if h.state.Nodes.Get("cache").Held || len(h.state.History().HeldChanges()) != 0 {
		t.Fatal("a node that returned is still held")
	}
}

func TestMarkOutOfDamagedNode(t *testing.T) {
	f := func(before func(*script), out bool, detail string) {
		t.Helper()
		h := threeNodes(t, 2)
		h.status("n1", api.NodeDown)
		before(h)
		h.must(ringstate.MarkOut{Node: "n1", Session: h.state.Nodes.Get("n1").Session, Damaged: "7.sst"})
		if node := h.state.Nodes.Get("n1"); node.Damaged != "7.sst" || node.Out != out || !strings.HasPrefix(h.newest().Detail, detail) {
			t.Errorf("the node is %+v, and history says %+v", node, h.newest())
		}
		if h.must(onDisk("n1", 1, 'a', 2)); h.state.Nodes.Get("n1").Damaged != "" {
			t.Error("a node that has registered again is damaged")
		}
	}
	f(func(*script) {}, true, "its data directory is damaged")
	f(func(h *script) { h.must(ringstate.MarkOut{Node: "n1", Session: h.state.Nodes.Get("n1").Session}) }, true, "down for long")
	f(func(h *script) { h.must(ringstate.Drain{Node: "n1", On: true}) }, false, "")
}

func TestMarkOut(t *testing.T) {
	h := threeNodes(t, 2)
	session := h.state.Nodes.Get("n1").Session
	if note := h.must(ringstate.MarkOut{Node: "n1", Session: session}).Note; note == "" {
		t.Error("a node that is up is out")
	}
	h.status("n1", api.NodeDown)
	h.refuse(api.CodeUnknownSession, ringstate.MarkOut{Node: "n1", Session: "1-1"})
	h.must(ringstate.MarkOut{Node: "n1", Session: session})
	if change := h.newest(); change.Kind != "out" || change.Status != api.ChangePending || !h.state.Nodes.Get("n1").Out {
		t.Errorf("history says %+v", change)
	}
	h.status("n1", api.NodeUp)
	if out, _ := h.state.History().Change(h.state.History().NewestChange() - 1); out.Status != api.ChangeSuperseded {
		t.Errorf("after its return the out is %s", out.Status)
	}
	if change := h.newest(); change.Kind != "return" || change.Status != api.ChangePending || h.state.Nodes.Get("n1").Out {
		t.Errorf("history says %+v", change)
	}
}
