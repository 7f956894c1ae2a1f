package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
)

// keyOf returns a key of a slot.
func (h *script) keyOf(slot ring.Slot) []byte {
	hasher, _ := ring.NewHasher(h.state.Settings)
	for i := 0; ; i++ {
		if key := fmt.Append(nil, "key", i); ring.Bits(h.state.Settings.SlotBits).SlotOf(hasher.Hash(key)) == slot {
			return key
		}
	}
}

// expectBlame compares the newest moves of a slot, the oldest of them first.
func (h *script) expectBlame(slot ring.Slot, want ...string) {
	h.t.Helper()
	moves, _ := h.state.Past().Moves(h.keyOf(slot), 0, len(want))
	var got []string
	for _, move := range slices.Backward(moves) {
		got = append(got, fmt.Sprintf("%s>%s %s by %s", move.From, move.To, move.Cause, move.Actor))
	}
	if !slices.Equal(got, want) {
		h.t.Errorf("slot %d has the moves\n%s\nwant\n%s", slot, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// accept is propose for a proposal that must be accepted.
func (h *script) accept(by string, slot ring.Slot, kind, isr string) {
	h.t.Helper()
	if refusal := h.propose(by, slot, kind, isr); refusal != "" {
		h.t.Fatalf("%s of slot %d by %s: %s", kind, slot, by, refusal)
	}
}

// signUp records many changes of data.
func (h *script) signUp(count int) {
	for range count {
		h.run(history.RecordKeyChange{Cause: "keys create", Keys: "tenant"})
	}
}

func TestARestartHasCauses(t *testing.T) {
	h := threeNodes(t, 2)
	base, begin := h.state.History().NewestChange(), h.state.Number
	h.accept("n2", 0, "transfer", "n2 n1")
	h.accept("n2", 3, "transfer", "n2 n1")
	if handover := h.newest(); handover.ID != base+1 || handover.Progress.Total != 2 || handover.Last != h.state.Version() {
		t.Errorf("the moves belong to %+v", handover.API())
	}
	if problem := h.state.History().CheckBase(base); problem != nil {
		t.Errorf("a handover makes If-Match fail: %v", problem)
	}
	h.status("n1", api.NodeDown)
	if h.state.History().CheckBase(base) == nil || h.state.History().CheckBase(base+1) == nil {
		t.Error("If-Match passes after a node has failed")
	}
	h.must(onDisk("n1", 1, 'a', 2))
	h.accept("n2", 6, "expand", "n2 n1")
	h.accept("n1", 6, "transfer", "n1 n2")
	h.accept("n1", 0, "transfer", "n1 n2")
	h.expectBlame(0, "n1>n2 handover n1 by node n1", "n2>n1 return n1 by test")
	h.expectBlame(6, "n1>n2 expire n1 by test", "n2>n1 return n1 by test")
	versions, _ := h.state.History().Versions(0, int(h.state.Number-begin))
	if i := slices.IndexFunc(versions, func(v api.RingVersion) bool { return v.Change == 0 }); i >= 0 {
		t.Errorf("version %+v belongs to no change", versions[i])
	}
}

func TestAQuickRestartHasACause(t *testing.T) {
	h := threeNodes(t, 2)
	base := h.state.History().NewestChange()
	if result := h.must(onDisk("n1", 1, 'a', 2)); result.Change != 0 {
		t.Errorf("the registration responds with change %d", result.Change)
	}
	h.expectBlame(0, "n1>n2 restart n1 by test")
	h.must(ringstate.ApplyPlan{PlanBase: h.state.Ring().PlanBase(), BaseChange: base, Rebalance: true, Want: wanttable.Pack(h.rows("n3 n1"))})
}

func TestADrainGoesOnAfterAFailover(t *testing.T) {
	h := threeNodes(t, 2)
	drain := h.applyFrom(By("ann"), ringstate.Drain{Node: "n1", On: true}).Change
	h.want(h.rows("n3 n2", "n2 n3", "n3 n2"))
	h.accept("n1", 0, "expand", "n1 n2 n3")
	h.accept("n3", 0, "transfer", "n3 n2")
	h.status("n1", api.NodeDown)
	h.accept("n2", 3, "expand", "n2 n3")
	h.accept("n3", 3, "transfer", "n3 n2")
	h.expectBlame(0, "n1>n3 drain n1 by ann")
	h.expectBlame(3, "n1>n2 expire n1 by test", "n2>n3 drain n1, continued by ann")
	if diff, _ := h.state.Past().DiffChange(fmt.Sprint(drain)); diff.Moved != 1 || diff.MovedByOthers != 85 {
		t.Errorf("the drain has moved %d slots, and other changes %d", diff.Moved, diff.MovedByOthers)
	}
}

func TestMovesBelowTheLevelGetTheirPlans(t *testing.T) {
	h := &script{t: t, state: New()}
	settings := testSettings()
	settings.State, settings.Replicas = api.StateManaged, 2
	h.must(Bootstrap{Cluster: testCluster, Settings: settings, Level: clusterinfo.HistoryLevel - 1})
	h.must(onDisk("n1", 1, 'a', 1))
	h.must(onDisk("n2", 2, 'a', 1))
	h.want(h.rows("n1 n2"))
	h.applyFrom(By("ann"), ringstate.Drain{Node: "n1", On: true})
	h.want(h.rows("n2"))
	h.accept("n2", 0, "transfer", "n2 n1")
	h.accept("n1", 0, "transfer", "n1 n2")
	want := []string{">n1 register n2 by test", "n1>n2 drain n1 by ann", "n2>n1  by "}
	h.expectBlame(0, want...)
	saved := h.state
	h.must(Level{Level: clusterinfo.HistoryLevel})
	h.expectBlame(0, want...)

	fresh := managed(t, 2)
	fresh.restore(saved)
	fresh.expectBlame(0, append(want, "n1> restore by test")...)
}

func TestNothingCrowdsOutAChangeOfPeople(t *testing.T) {
	lowerLedgerLimits(t)
	h := newHistory(t)
	h.must(Level{Level: clusterinfo.HistoryLevel})
	h.must(ringstate.Register{Registration: node("n1", 1)})
	h.must(ringstate.Register{Registration: node("n2", 2)})
	plan := func(origin Origin, rows ...string) api.ChangeID {
		id := h.applyUnchecked(origin, ringstate.Rebalance{}).Change
		h.run(ringstate.Want{PlanBase: h.state.Ring().PlanBase(), Want: wanttable.Pack(h.rows(rows...)), Changes: h.state.History().PendingIDs()})
		return id
	}
	plan(By("ann"), "n1")
	id := plan(By("ann"), "n1", "n2")
	want, _ := h.state.Past().DiffChange(fmt.Sprint(id))
	for i := range 2 * history.ChangesMax {
		plan(By("system"), fmt.Sprint("n", 1+i%2))
		h.signUp(1)
	}
	past := withoutVersions(h.state).Past()
	if _, problem := past.Ring(api.PointAt(time.UnixMilli(100)), h.state.Time()); problem == nil {
		t.Fatal("no moves were dropped, so the test has not tried that")
	}
	list, _ := past.Changes(api.ChangeFilter{Actor: "ann"}, 0, 1)
	got, problem := past.DiffChange(fmt.Sprint(id))
	if len(list) != 1 || list[0].ID != id || problem != nil || got.Moved != 128 || got.Moved != want.Moved || got.From != want.From {
		t.Fatalf("the history has %v, and the difference %+v: %v", list, got, problem)
	}
	then, _ := past.Ring(api.PointAfter(id), h.state.Time())
	if rows, _ := past.Replicas(then); !list[0].Planned() || fmt.Sprint(rows[:2]) != "[[n1] [n2]]" {
		t.Errorf("a rollback goes to %v", rows[:2])
	}
	if since, _ := past.CompleteSince(api.ChangeFilter{NoData: true, People: true}, h.state.Time()); !since.IsZero() {
		t.Errorf("the changes of people are complete only since %v", since)
	}
	if since, _ := past.CompleteSince(api.ChangeFilter{NoData: true}, h.state.Time()); since.IsZero() {
		t.Error("the history does not say that it has dropped changes")
	}
}

func TestUnfinishedChangesStayInAShortList(t *testing.T) {
	h := threeNodes(t, 2)
	running := h.must(ringstate.Drain{Node: "n1", On: true}).Change
	h.want(h.rows("n3 n2"))
	pending := h.must(onDisk("n4", 4, 'a', 1)).Change
	h.signUp(2 * history.ChangesMax)
	if h.state.Size().Changes != history.ChangesMax+2 || h.state.History().RunningChanges()[0].ID != running || h.state.History().Pending()[0].ID != pending {
		t.Fatalf("the list has %d changes", h.state.Size().Changes)
	}
	position := h.state.History().EndOfEvents()
	h.must(ringstate.Cancel{Change: running})
	h.signUp(10)
	if h.state.History().EventsGone(position) || h.state.History().Events(position)[0].ID != running {
		t.Error("a reader of events misses the end of the change")
	}
	h.signUp(history.ChangesMax)
	if change, _ := h.state.Past().Change(running); h.state.Size().Changes != history.ChangesMax+1 || change.Status != api.ChangeCancelled {
		t.Errorf("the list has %d changes, and the history has %+v", h.state.Size().Changes, change)
	}
}

func TestTheLedgerNamesNoKey(t *testing.T) {
	h := threeNodes(t, 2)
	begun := h.must(history.RecordData{Cause: "keys exec secretname sh"}).Change
	h.must(history.RecordData{Change: begun, Result: "secretname has failed"})
	h.must(history.RecordData{Cause: "secretname"})
	h.must(history.RecordKeyChange{Cause: "keys delete", Keys: "secretname"})
	h.must(tenants.SuspendKey{Key: "secretname", Reason: "secretname has not paid"})
	h.must(tenants.ResumeKeys{Key: "secretname"})
	h.must(tenants.AddDomain{Host: "secretname.test", Key: "secretname", Certificate: testCertificate})
	h.must(tenants.RemoveDomains{Key: "secretname"})
	h.signUp(history.ChangesMax)
	old, _ := h.state.Past().Changes(api.ChangeFilter{}, h.state.History().OldestChange(), 7)
	var causes []string
	for _, change := range old {
		causes = append(causes, change.ForOperators().Cause)
	}
	if got := strings.Join(causes, "; "); !strings.HasSuffix(got, "suspend a key; keys delete; change of data; keys exec") {
		t.Errorf("the old changes are: %s", got)
	}
	if failed := old[len(old)-1]; failed.API().Detail != "failed" {
		t.Errorf("a failed command has the detail %q", failed.API().Detail)
	}
	if stored := fmt.Sprint(h.state.document().Ledger.Shelves); strings.Contains(stored, "secretname") || !strings.Contains(stored, "keys exec") {
		t.Errorf("the ledger has %q", stored)
	}
}

func TestHistorySurvivesInANewCluster(t *testing.T) {
	lost := threeNodes(t, 2)
	lost.status("n1", api.NodeDown)
	failed := lost.state.Time()
	lost.signUp(history.ChangesMax)
	f := func(h *script, command Command, move string) {
		t.Helper()
		h.clock = lost.clock + time.Hour.Milliseconds()
		h.must(command)
		h.expectBlame(0, ">n1 register n1 by test", "n1>n2 expire n1 by test", move)
		past := h.state.Past()
		if then, problem := past.Ring(api.PointAt(failed), h.state.Time()); problem != nil || then.Primaries().Nodes[0].Status != "down" {
			t.Errorf("at the failure: %+v, %v", then, problem)
		}
		_, problem := past.Ring(api.PointAt(lost.state.Time().Add(time.Minute)), h.state.Time())
		if problem == nil || !strings.Contains(problem.Detail, "has a gap") {
			t.Errorf("between the snapshot and its restore: %v", problem)
		}
		inside := api.ChangeFilter{Since: lost.state.Time().Add(time.Minute), Until: lost.state.Time().Add(2 * time.Minute)}
		if _, problem := past.CompleteSince(inside, h.state.Time()); problem == nil || len(past.Gaps(failed, inside.Until)) != 1 {
			t.Error("the list of changes does not know the gap")
		}
		then, _ := past.Ring(api.PointAt(failed), h.state.Time())
		if location, _ := past.Locate(h.keyOf(0), then); len(location.Past.Gaps) != 1 {
			t.Errorf("the key seems to have stayed until the restore: %+v", location.Past)
		}
		if timeline, _ := past.Timeline(time.Time{}, time.Time{}, h.state.Time()); timeline.Slots[100] != 0 || timeline.Slots[0] != 256 {
			t.Errorf("the timeline has no gap: %v", timeline.Slots)
		}
	}
	f(managed(t, 2), Restore{Snapshot: rebuildFrom(t, lost.state).Snapshot}, "n2> restore by test")
	f(newSite(t), rebuildFrom(t, lost.state), "n2> rebuild by test")
}

func TestChangeFilters(t *testing.T) {
	h := threeNodes(t, 2)
	first := h.state.History().NewestChange()
	h.applyFrom(By("operator ann (deploy@ci)"), ringstate.Drain{Node: "n3", On: true})
	h.want(h.rows("n1 n2", "n2 n1"))
	h.applyFrom(By("system"), ringstate.Status{Transitions: []ringstate.Transition{{Node: "n2", Session: h.state.Nodes.Get("n2").Session, Status: api.NodeDown}}})
	middle := h.state.Time()
	h.applyFrom(By("joanna@laptop"), history.RecordKeyChange{Cause: "keys delete", Keys: "acme"})
	edits := ringstate.Edits{Undrain: []api.NodeID{"n3"}, Patch: []ringstate.Patch{{Node: "n1", Patch: api.NodePatch{Weight: new(2)}}}}
	h.applyFrom(By("ann@laptop"), ringstate.ApplyPlan{PlanBase: h.state.Ring().PlanBase(), BaseChange: h.state.History().NewestChange(), Edits: edits, Want: wanttable.Pack(h.rows("n1 n3"))})
	last := h.state.History().NewestChange()
	f := func(filter api.ChangeFilter, want string) {
		t.Helper()
		list, _ := h.state.Past().Changes(filter, last+1, 10)
		var kinds []string
		for _, change := range list {
			if change.ID > first {
				kinds = append(kinds, change.Kind)
			}
		}
		if got := strings.Join(kinds, " "); got != want {
			t.Errorf("%v selects %q, want %q", filter.Query(), got, want)
		}
	}
	for range 2 { // in the list, and in the ledger
		f(api.ChangeFilter{}, "plan data expire drain")
		f(api.ChangeFilter{NoData: true}, "plan expire drain")
		f(api.ChangeFilter{People: true}, "plan data drain")
		f(api.ChangeFilter{Kinds: []string{"drain", "expire"}}, "expire drain")
		f(api.ChangeFilter{Node: "n3"}, "plan expire drain")
		f(api.ChangeFilter{Node: "n1", Kinds: []string{"weight"}}, "plan")
		f(api.ChangeFilter{Node: "n3", Kinds: []string{"weight"}}, "")
		f(api.ChangeFilter{Actor: "ann"}, "plan drain")
		f(api.ChangeFilter{Actor: "operator ann"}, "drain")
		f(api.ChangeFilter{Actor: "deploy"}, "drain")
		f(api.ChangeFilter{Actor: "laptop"}, "")
		f(api.ChangeFilter{Until: middle}, "expire drain")
		f(api.ChangeFilter{Since: middle.Add(time.Millisecond)}, "plan data drain") // the drain was still running
		h.signUp(history.ChangesMax)
	}
}

func TestChangesPlannedTogetherGetTheirOwnMoves(t *testing.T) {
	h := newHistory(t)
	h.must(Level{Level: clusterinfo.HistoryLevel})
	for i := range 4 {
		r := node(fmt.Sprint("n", i), 1+i)
		r.OnDown = api.OnDownReset
		h.must(ringstate.Register{Registration: r})
	}
	h.want(h.rows("n0", "n1", "n2", "n3"))
	h.status("n0", api.NodeDown)
	expiry := h.newest().ID
	h.applyFrom(By("ann"), ringstate.Drain{Node: "n1", On: true})
	h.applyFrom(By("bob"), ringstate.Patch{Node: "n3", Patch: api.NodePatch{Weight: new(9)}})
	h.want(h.rows("n3"))
	h.expectBlame(0, ">n0 register n0 by test", "n0>n3 expire n0 by test")
	h.expectBlame(1, "n1>n3 drain n1 by ann")
	h.expectBlame(2, "n2>n3 weight n3 by bob")
	moves, _ := h.state.Past().Moves(h.keyOf(0), 0, 1)
	if diff, _ := h.state.Past().DiffChange(fmt.Sprint(expiry)); diff.Moved != 64 || !moves[0].Lossy {
		t.Errorf("the expiry has moved %d slots, as in %+v", diff.Moved, moves[0])
	}

	h = threeNodes(t, 2)
	h.applyFrom(By("ann"), ringstate.Drain{Node: "n1", On: true})
	h.must(onDisk("n4", 4, 'a', 1))
	h.want(h.rows("n2 n4"))
	h.accept("n2", 0, "transfer", "n2 n1")
	h.expectBlame(0, "n1>n2 drain n1 by ann")
	if versions, _ := h.state.History().Versions(0, 1); versions[0].Cause != "drain n1" {
		t.Errorf("the version is %+v", versions[0])
	}
}

func TestACancelIsInTheHistory(t *testing.T) {
	h := threeNodes(t, 2)
	drain := h.applyFrom(By("ann"), ringstate.Drain{Node: "n1", On: true}).Change
	h.want(h.rows("n2 n3"))
	h.applyFrom(By("operator bob"), ringstate.Cancel{Change: drain})
	if after, _ := h.state.Past().Ring(api.PointAfter(drain), h.state.Time()); after.Primaries().Nodes[0].Status != "up" {
		t.Errorf("after the cancelled drain, the nodes are %v", after.Primaries().Nodes)
	}
	if list, _ := h.state.Past().Changes(api.ChangeFilter{Actor: "bob"}, 0, 9); len(list) != 1 {
		t.Errorf("bob has %d changes", len(list))
	}
}

// A restore brings the records of erasures, whose IDs may be those of other changes in the history that stays.
func TestAnErasureHidesNoChange(t *testing.T) {
	h := threeNodes(t, 2)
	other := &script{t: t, state: h.state}
	id := other.erase("acme", true)
	h.status("n1", api.NodeDown)
	h.restore(other.state)
	h.signUp(history.ChangesMax)
	past := h.state.Past()
	change, _ := past.Change(id)
	listed, _ := past.Changes(api.ChangeFilter{}, id+1, 1)
	if change.Kind != "expire" || listed[0].Kind != "expire" || past.ChangeCount() != int(h.state.History().NewestChange()) {
		t.Errorf("change %d is %q, and listed as %q; %d are kept", id, change.Cause(), listed[0].Cause(), past.ChangeCount())
	}
}

func TestNoRingIsInventedBeforeARestore(t *testing.T) {
	h := threeNodes(t, 2)
	longer := &script{t: t, state: h.state}
	longer.accept("n1", 0, "abort", "n1 n2")
	longer.signUp(5)
	for range 3 {
		h.accept("n1", 3, "abort", "n1 n2")
	}
	lost := h.state.Version()
	h.restore(longer.state)
	past := h.state.Past()
	_, last := past.Ring(api.RingPoint(longer.state.Version().String()), h.state.Time())
	if _, problem := past.Ring(api.RingPoint(lost.String()), h.state.Time()); problem == nil || last != nil {
		t.Errorf("the snapshot's last version: %v; a later one: %v", last, problem)
	}
	if diff, problem := past.DiffChange(fmt.Sprint(h.state.History().NewestChange())); problem != nil || diff.From != longer.state.Version() {
		t.Errorf("the restore begins with %s: %v", diff.From, problem)
	}
}
