package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// canReport returns the registration of a node that can report the last ring it knew.
func canReport(id string, port int) ringstate.Register {
	registration := node(id, port)
	registration.Reports = true
	return ringstate.Register{Registration: registration}
}

// restoreState restores another state, which begins a new generation, and checks the invariants. It returns the state before.
func (h *script) restoreState(from *State) *State {
	h.t.Helper()
	before := h.state
	h.clock += 10
	h.state = h.state.WithNewGeneration(from, GenerationStart{Kind: "restore", Actor: "ann", Time: time.UnixMilli(h.clock), Detail: "test"})
	if err := h.state.Check(); err != nil {
		h.t.Fatal(err)
	}
	if h.state.Version().Compare(before.Version()) <= 0 || h.state.Version().Compare(from.Version()) <= 0 || h.state.Number <= before.Number {
		h.t.Fatalf("%s follows %s and %s", h.state.Version(), before.Version(), from.Version())
	}
	if h.state.History().NewestChange() <= before.History().NewestChange() || h.state.Index <= before.Index || h.state.Clock < before.Clock {
		h.t.Fatalf("ids, index or clock ran backwards: %d %d %d", h.state.History().NewestChange(), h.state.Index, h.state.Clock)
	}
	return before
}

// reportRing registers a node and reports its slots in an earlier state. With nil, the node reports that it has none.
func (h *script) reportRing(id string, port int, last *State) {
	h.t.Helper()
	session := h.must(canReport(id, port)).Node.Session
	var table *ring.Table
	if last != nil {
		table = last.Ring().Table()
	}
	h.must(h.state.Ring().ReportOf(api.NodeID(id), session, table))
}

// served counts the slots each node serves.
func served(state *State) map[api.NodeID]int {
	table, count := state.Ring().Table(), map[api.NodeID]int{}
	for slot := range table.Epochs {
		if owner, owned := table.Node(table.Primary(ring.Slot(slot))); owned {
			count[owner.ID]++
		}
	}
	return count
}

func TestRestoredSlotsWaitForReports(t *testing.T) {
	h := newHistoryAtLevel2(t)
	h.must(canReport("n1", 1))
	h.must(canReport("n2", 2))
	h.spread("n1", "n2")
	saved, err := DecodeState(bytes.NewReader(encode(t, h.state)))
	if err != nil {
		t.Fatal(err)
	}
	h.spread("n1", "n1", "n1", "n2") // a quarter moved to n1 after the snapshot was taken
	last := h.restoreState(saved)
	if h.state.Slots.Recovering() != 256 || len(served(h.state)) != 0 || !h.state.Nodes.MayReport() || !h.state.Ring().InRecovery() {
		t.Fatalf("%d recover, served %v", h.state.Slots.Recovering(), served(h.state))
	}
	newest, _ := h.state.History().Change(h.state.History().NewestChange())
	if newest.Kind != "restore" || !newest.Lossy || newest.Actor != "ann" || newest.First.Generation != 2 {
		t.Errorf("history says %+v", newest)
	}
	if _, problem := h.state.At(last.Number); problem == nil || problem.Code != api.CodeVersionGone {
		t.Errorf("a version of the old generation: %v", problem)
	}
	h.spread("n1") // a plan must not change slots in recovery
	if h.state.Slots.Recovering() != 256 {
		t.Fatal("a plan ended the recovery")
	}
	h.refuse(api.CodeUnknownSession, ringstate.Report{Node: "n1", Session: "1-1"})
	h.reportRing("n1", 1, last)
	if got := served(h.state); got["n1"] != 192 || h.state.Slots.Recovering() != 64 {
		t.Fatalf("after n1's report: %v, %d recover", got, h.state.Slots.Recovering())
	}
	if ids := h.state.Ring().Awaiting(); !slices.Equal(ids, []api.NodeID{"n2"}) {
		t.Errorf("awaits %v", ids)
	}
	h.reportRing("n2", 2, saved) // it did not know of the move, so the higher epochs of n1 win
	if got := served(h.state); got["n1"] != 192 || got["n2"] != 64 || h.state.Ring().InRecovery() {
		t.Fatalf("after n2's report: %v", got)
	}
	recovered, _ := h.state.History().Change(h.state.History().NewestChange())
	if recovered.Kind != "recovered" || recovered.Status != api.ChangePending {
		t.Errorf("history says %+v", recovered)
	}
	if h.must(h.state.Ring().ReportOf("n2", h.state.Nodes.Get("n2").Session, nil)).Note == "" {
		t.Error("a late report has no note")
	}
}

func TestReportedOwnersThatAreNotRegistered(t *testing.T) {
	h := newHistoryAtLevel2(t)
	h.must(canReport("n1", 1))
	h.spread("n1")
	saved := h.state
	h.must(canReport("n2", 2))
	h.spread("n1", "n2")
	last := h.restoreState(saved)
	h.reportRing("n1", 1, last)
	if ids := h.state.Ring().Awaiting(); !slices.Equal(ids, []api.NodeID{"n2"}) || h.state.Slots.Recovering() != 128 {
		t.Fatalf("awaits %v, %d recover", ids, h.state.Slots.Recovering())
	}
	restored := h.state
	h.reportRing("n2", 2, nil) // only the report of n1 names its slots
	if got := served(h.state); got["n1"] != 128 || got["n2"] != 128 || h.state.Ring().InRecovery() {
		t.Errorf("served %v", got)
	}
	h.state = restored
	h.refuse(api.CodeNodeUnknown, ringstate.Remove{Node: "n2"})
	h.must(ringstate.Remove{Node: "n2", Force: true})
	if h.state.Ring().InRecovery() || served(h.state)["n1"] != 128 {
		t.Errorf("after its removal %d recover", h.state.Slots.Recovering())
	}
}

func TestNodesThatNeedNotReport(t *testing.T) {
	h := newHistoryAtLevel2(t)
	static, reset, silent := node("static", 1), node("reset", 2), node("silent", 3)
	static.Lease, reset.OnDown = api.LeaseNone, api.OnDownReset
	for _, registration := range []api.Registration{static, reset, silent} {
		h.must(ringstate.Register{Registration: registration})
	}
	h.spread("static", "reset", "silent")
	h.restoreState(h.state)
	if got := served(h.state); got["static"] != 86 || got["reset"] != 85 || got["silent"] != 0 {
		t.Fatalf("served %v", got)
	}
	h.must(ringstate.Register{Registration: silent}) // it cannot report, so registering is enough
	if got := served(h.state); got["silent"] != 85 {
		t.Errorf("served %v", got)
	}
	h.must(ringstate.Status{Transitions: []ringstate.Transition{{Node: "reset", Status: api.NodeDown}}})
	if h.state.Ring().InRecovery() {
		t.Errorf("still awaits %v", h.state.Ring().Awaiting())
	}
}

func TestRestoringKeepsTheLongerHistory(t *testing.T) {
	other, fresh := newHistoryAtLevel2(t), newHistoryAtLevel2(t)
	for i := range 5 {
		other.must(ringstate.Register{Registration: node(fmt.Sprintf("n%d", i), i+1)})
	}
	saved := other.state
	if !fresh.state.Fresh() || saved.Fresh() {
		t.Fatal("Fresh is wrong")
	}
	if !fresh.state.Ring().Table().IsEmpty() || saved.Ring().Table().IsEmpty() {
		t.Error("the ring of the new cluster is not empty, or that of the other one is")
	}
	fresh.restoreState(saved)
	if fresh.state.History().NewestChange() != saved.History().NewestChange()+1 || fresh.state.Nodes.Get("n4") == nil {
		t.Errorf("newest change %d, nodes %d", fresh.state.History().NewestChange(), len(fresh.state.Nodes.List()))
	}
	other.must(ringstate.Drain{Node: "n1", On: true})
	drained := other.state.History().NewestChange()
	other.restoreState(saved)
	if change, problem := other.state.History().Change(drained); problem != nil || change.Status != api.ChangeSuperseded {
		t.Errorf("the pending change is now %+v, %v", change, problem)
	}
	if other.state.Nodes.Get("n1").Draining {
		t.Error("the node drains, although it did not when the snapshot was taken")
	}
}

// TestRandomReports restores random states, and nodes report random earlier rings. The invariants must hold, epochs must
// never decrease, and each slot must go to its owner in the highest epoch that was reported.
func TestRandomReports(t *testing.T) {
	for seed := range uint64(30) {
		random := rand.New(rand.NewPCG(seed, 7))
		h := newHistoryAtLevel2(t)
		ids := []string{"n0", "n1", "n2", "n3"}
		for i, id := range ids {
			h.must(canReport(id, i+1))
		}
		past := []*State{h.state}
		for range 6 {
			order := random.Perm(len(ids))
			h.spread(api.NodeID(ids[order[0]]), api.NodeID(ids[order[1]]), api.NodeID(ids[order[2]]))
			past = append(past, h.state)
		}
		for range 3 {
			h.restoreState(past[random.IntN(len(past))])
			best := make([]ring.Epoch, 256)
			owner := make([]api.NodeID, 256)
			note := func(state *State) {
				for i := range best {
					slot := state.Slots.At(ring.Slot(i))
					if slot.Epoch > best[i] && !slot.Recovering() && slot.Primary != ring.NoNode {
						best[i], owner[i] = slot.Epoch, state.Nodes.At(slot.Primary).Registration.ID
					}
				}
			}
			for i := range best {
				slot := h.state.Slots.At(ring.Slot(i))
				best[i] = slot.Known
				if holder := h.state.Nodes.At(slot.Primary); holder != nil {
					owner[i] = holder.Registration.ID
				}
			}
			for _, i := range random.Perm(len(ids)) {
				before := h.state
				view := past[random.IntN(len(past))]
				note(view)
				h.reportRing(ids[i], i+1, view)
				for slot := range 256 {
					if h.state.Slots.At(ring.Slot(slot)).Epoch < before.Slots.At(ring.Slot(slot)).Epoch {
						t.Fatalf("seed %d: the epoch of slot %d decreased", seed, slot)
					}
				}
			}
			if h.state.Ring().InRecovery() {
				t.Fatalf("seed %d: all nodes have reported, but %v is awaited", seed, h.state.Ring().Awaiting())
			}
			for i := range best {
				holder := h.state.Nodes.At(h.state.Slots.At(ring.Slot(i)).Primary)
				if owner[i] != "" && (holder == nil || holder.Registration.ID != owner[i]) {
					t.Fatalf("seed %d: slot %d does not belong to %s", seed, i, owner[i])
				}
			}
			if _, err := DecodeState(bytes.NewReader(encode(t, h.state))); err != nil {
				t.Fatal(err)
			}
			past = append(past, h.state)
		}
	}
}

func TestInvalidReports(t *testing.T) {
	h := newHistoryAtLevel2(t)
	h.must(canReport("n1", 1))
	h.spread("n1")
	h.restoreState(h.state)
	session := h.must(canReport("n1", 1)).Node.Session
	row := func(data ...byte) []byte { return data }
	f := func(version api.Version, owners []api.NodeID, rows []byte) {
		t.Helper()
		h.refuse(api.CodeInvalid, ringstate.Report{Node: "n1", Session: session, Version: version, Owners: owners, Rows: rows})
	}
	first := api.Version{Generation: 1, Number: 4}
	f(api.Version{Generation: 2, Number: 1}, nil, nil)
	f(first, nil, row(0))
	f(first, nil, row(0, 1, 0, 0, 0, 0, 0, 0, 0, 9, 0, 0))
	f(first, []api.NodeID{"n1"}, row(1, 0, 0, 0, 0, 0, 0, 0, 0, 9, 0, 0))
	f(first, []api.NodeID{"n1"}, row(0, 1, 1, 0, 0, 0, 0, 0, 0, 9, 0, 0))
	f(first, []api.NodeID{"n 1"}, row(0, 1, 0, 0, 0, 0, 0, 0, 0, 9, 0, 0))
}
