package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
	"github.com/stead-io/stead/tests/tier"
)

// TestHistoryAgreesWithEveryRing applies random commands, and notes the ring after each. The history must give the same answers as these
// notes, as far as it reaches, and a member that keeps starting from its snapshots must have the same bytes.
func TestHistoryAgreesWithEveryRing(t *testing.T) {
	for seed := range uint64(tier.Size(3, 12)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			isManaged, isTrimmed, isUpgraded := seed%2 == 1, seed%4 >= 2, seed%3 == 1
			w := newWitness(t, seed, isManaged, isUpgraded)
			commands := 400
			if isTrimmed {
				commands = 1600
				lowerLedgerLimits(t)
			}
			for i := range commands {
				if isUpgraded && i == 60 {
					w.checkAnswers(w.state)
					w.apply("ann", Level{Level: clusterinfo.HistoryLevel})
					w.upgraded = w.state
				}
				w.step()
			}
			w.checkAnswers(w.state)
			w.checkAnswers(withoutVersions(w.state))
			w.checkList()
			if !isTrimmed {
				w.checkChangesAddUp(w.state)
				w.checkChangesAddUp(withoutVersions(w.state))
			} else if !isManaged && w.state.document().Ledger.Moves.First().Version.Number < 100 {
				t.Error("no moves were dropped, so the test has not tried that")
			}
			w.checkTwin()
		})
	}
}

// lowerLedgerLimits lets a test fill the ledger.
func lowerLedgerLimits(t *testing.T) {
	usual := history.LedgerLimits
	t.Cleanup(func() { history.LedgerLimits = usual })
	history.LedgerLimits.Moves, history.LedgerLimits.Marks = 100<<10, 100<<10
	history.LedgerLimits.Shelves = [...]int{16 << 10, 16 << 10, 16 << 10}
}

// withoutVersions returns a state as it is when later versions have replaced all of today's.
func withoutVersions(s *State) *State {
	lean := *s
	lean.history = s.history.WithoutVersions()
	return &lean
}

// witness applies commands on two members, and notes every ring.
type witness struct {
	*testing.T
	random   *rand.Rand
	clock    int64
	state    *State
	twin     *State // of a member that restarts now and then
	saved    *State // for the next restore
	upgraded *State // the first state at clusterinfo.HistoryLevel
	notes    []ringNote
}

// ringNote is a ring from the time at which it was made.
type ringNote struct {
	time    int64
	version api.Version
	ring    api.RingPrimaries
}

func (n ringNote) primary(slot ring.Slot) api.NodeID {
	if n.ring.Primaries[slot] < 0 {
		return ""
	}
	return n.ring.Nodes[n.ring.Primaries[slot]].ID
}

func newWitness(t *testing.T, seed uint64, isManaged, isUpgraded bool) *witness {
	w := &witness{T: t, random: rand.New(rand.NewPCG(seed, 16)), clock: 1e12, state: New(), twin: New()}
	founding := Bootstrap{Cluster: testCluster, Settings: testSettings(), Level: clusterinfo.HistoryLevel}
	if isManaged {
		founding.Settings.State, founding.Settings.Replicas = api.StateManaged, 2+int(seed/4%2)
	}
	if seed%8 < 4 { // mode none lends slots then
		founding.Level = api.CacheLevel
	}
	if isUpgraded {
		founding.Level = clusterinfo.HistoryLevel - 1
	}
	w.apply("ann", founding)
	w.saved, w.upgraded = w.state, w.state
	return w
}

func (w *witness) step() {
	actor := []string{"ann", "operator bob (ci)", "system", "node n1"}[w.random.IntN(4)]
	switch dice := w.random.IntN(400); {
	case dice < 4:
		w.saved = w.state
	case dice < 6 && w.state.Level >= clusterinfo.HistoryLevel:
		restore, err := NewRestore(w.saved, false)
		if err != nil {
			w.Fatal(err)
		}
		w.apply(actor, restore)
	case dice < 7 && w.state.Level >= clusterinfo.HistoryLevel:
		for range history.ChangesMax / 2 {
			w.apply(actor, history.RecordKeyChange{Cause: "keys delete", Keys: "acme"})
		}
	case dice < 12:
		w.restartTwin()
	case dice < 24:
		w.apply(actor, w.rollback())
	case dice < 200 && w.state.HandsOver():
		w.apply(actor, w.nextHandovers())
	case w.state.HandsOver():
		w.apply(actor, randomManaged(w.random, w.state))
	case w.state.Ring().InRecovery(): // the planner refuses to edit nodes whose reports are awaited
		w.apply(actor, ringstate.Remove{Node: w.state.Ring().Awaiting()[0], Force: true})
	default:
		w.apply(actor, withPlanBase(randomCommand(w.random, w.state), w.state))
	}
}

// withPlanBase makes a random plan current.
func withPlanBase(command Command, s *State) Command {
	switch plan := command.(type) {
	case ringstate.Want:
		plan.PlanBase = s.Ring().PlanBase()
		return plan
	case ringstate.ApplyPlan:
		plan.PlanBase = s.Ring().PlanBase()
		return plan
	default:
		return command
	}
}

// rollback returns a plan that goes back to where the slots were after a random change.
func (w *witness) rollback() Command {
	s, id := w.state, api.ChangeID(1+w.random.Uint64N(uint64(w.state.History().NewestChange())))
	want := slices.Repeat([]ring.NodeIndex{ring.NoNode}, s.Slots.Count()*s.Settings.Replicas)
	if then, problem := s.Past().Ring(api.PointAfter(id), s.Time()); problem == nil {
		rows, _ := s.Past().Replicas(then)
		for slot, row := range rows {
			if len(row) > 0 && s.Nodes.Get(row[0]) != nil {
				want[slot*s.Settings.Replicas] = s.Nodes.Get(row[0]).Index
			}
		}
	}
	return ringstate.ApplyPlan{PlanBase: s.Ring().PlanBase(), BaseChange: s.History().LastDeliberate(), Rollback: id, Planned: s.History().PendingIDs(), Want: wanttable.Pack(want)}
}

// nextHandovers returns what a random node proposes to bring some slots closer to their wanted replicas.
func (w *witness) nextHandovers() Command {
	nodes := w.state.Nodes.List()
	if len(nodes) == 0 {
		return ringstate.Rebalance{}
	}
	node := nodes[w.random.IntN(len(nodes))]
	command := ringstate.ProposeSlots{Node: node.ID(), Session: node.Session, Generation: w.state.Generation}
	for _, slot := range w.random.Perm(w.state.Slots.Count()) {
		if proposal, exists := nextProposal(w.state, ring.Slot(slot), node); exists && len(command.Proposals) < 32 {
			command.Proposals = append(command.Proposals, proposal)
		}
	}
	return command
}

// nextProposal returns the step with which a node brings a slot closer to its wanted replicas.
func nextProposal(s *State, slot ring.Slot, by *ringstate.Node) (proposal api.SlotProposal, exists bool) {
	now := s.Ring().SlotConfig(slot)
	proposal = api.SlotProposal{Slot: slot, Base: now.Epoch, Primary: now.Primary, ISR: now.ISR}
	isInSync := func(id api.NodeID) bool {
		return slices.ContainsFunc(now.ISR, func(r api.Replica) bool { return r.Node == id })
	}
	if len(now.Want) == 0 {
		return proposal, false
	}
	if now.Primary != by.ID() {
		proposal.Kind, proposal.Primary = "transfer", by.ID()
		return proposal, now.Want[0] == by.ID() && isInSync(by.ID())
	}
	for _, id := range now.Want {
		if !isInSync(id) {
			proposal.Kind, proposal.ISR = "expand", append(now.ISR, api.Replica{Node: id, Store: s.Nodes.Get(id).Registration.StoreID})
			return proposal, true
		}
	}
	proposal.Kind = "shrink"
	proposal.ISR = slices.DeleteFunc(slices.Clone(now.ISR), func(r api.Replica) bool { return !slices.Contains(now.Want, r.Node) })
	return proposal, now.Primary == now.Want[0] && len(proposal.ISR) < len(now.ISR)
}

func (w *witness) apply(actor string, command Command) {
	w.clock += []int64{0, 10, 10, 100_000}[w.random.IntN(4)]
	entry, err := Encode(Header{Time: w.clock, Origin: By(actor)}, command)
	if err != nil {
		w.Fatal(err)
	}
	before := w.state
	for _, member := range []**State{&w.state, &w.twin} {
		*member, _, err = Apply(*member, before.Index+1, entry)
		if err != nil {
			w.Fatal(err)
		}
	}
	if w.state.Version() != before.Version() {
		shown := history.PastRing{Table: w.state.Ring().Table(), Settings: &w.state.Settings}.Primaries()
		w.notes = append(w.notes, ringNote{time: w.clock, version: w.state.Version(), ring: shown})
	}
	if w.state.History().LastDeliberate() == before.History().LastDeliberate() && w.state.History().CheckBase(before.History().NewestChange()) != nil {
		w.Fatalf("after %T, If-Match fails although no change was asked for", command)
	}
}

func (w *witness) restartTwin() {
	restarted, err := DecodeState(bytes.NewReader(encode(w, w.twin)))
	if err != nil {
		w.Fatal(err)
	}
	w.twin = restarted
}

func (w *witness) checkTwin() {
	w.restartTwin()
	if !bytes.Equal(encode(w, w.twin), encode(w, w.state)) {
		w.Error("the members have different snapshots")
	}
}

// checkAnswers asks for about 100 versions and their times, and for the moves of some keys.
func (w *witness) checkAnswers(s *State) {
	past, now := s.Past(), time.UnixMilli(w.clock)
	first := past.First()
	for i, note := range w.notes {
		if w.random.IntN(len(w.notes)) >= 100 {
			continue
		}
		isKept := note.version.Number >= first.Version.Number
		then, problem := past.Ring(api.RingPoint(note.version.String()), now)
		if then.Settings == nil {
			note.ring.Settings = nil // below api.PastSettingsLevel, they go with the ring versions
		}
		switch {
		case problem != nil && (isKept || problem.Code != api.CodeVersionGone):
			w.Fatalf("version %s: %v", note.version, problem)
		case problem == nil && !reflect.DeepEqual(then.Primaries(), note.ring):
			w.Fatalf("version %s is %+v, want %+v", note.version, then.Primaries(), note.ring)
		}
		lastTime := w.clock
		if i+1 < len(w.notes) {
			lastTime = w.notes[i+1].time - 1
		}
		if note.time <= lastTime {
			w.checkTime(past, note.time, note)
			w.checkTime(past, lastTime, note)
		}
	}
	if _, problem := past.Ring(api.PointAt(now.Add(time.Millisecond)), now); problem == nil {
		w.Error("a question about the future has an answer")
	}
	for i := range 12 {
		w.checkMoves(past, fmt.Append(nil, "key", i))
	}
}

func (w *witness) checkTime(past *history.Past, at int64, note ringNote) {
	then, problem := past.Ring(api.PointAt(time.UnixMilli(at)), time.UnixMilli(w.clock))
	if isKept := at >= past.Reach().Begins.UnixMilli(); isKept != (problem == nil) {
		w.Fatalf("at %d, with a history from %v: %v", at, past.Reach().Begins, problem)
	}
	if problem != nil {
		return
	}
	got := then.Primaries()
	if !slices.Equal(got.Primaries, note.ring.Primaries) || !slices.Equal(got.Nodes, note.ring.Nodes) || got.Version.Compare(note.version) > 0 {
		w.Fatalf("at %d the ring is %+v, want %+v", at, got, note.ring)
	}
}

// checkMoves pages through the moves of a key, and locates the key at each.
func (w *witness) checkMoves(past *history.Past, key []byte) {
	hasher, _ := ring.NewHasher(w.state.Settings)
	slot, first := ring.Bits(w.state.Settings.SlotBits).SlotOf(hasher.Hash(key)), past.First()
	var want, got []api.KeyMove
	for i := len(w.notes) - 1; i > 0 && w.notes[i].version.Number > first.Version.Number; i-- {
		note := w.notes[i]
		if from, to := w.notes[i-1].primary(slot), note.primary(slot); from != to {
			want = append(want, api.KeyMove{Time: time.UnixMilli(note.time).UTC(), Version: note.version, From: from, To: to})
		}
	}
	for page, more := past.Moves(key, 0, 50); ; page, more = past.Moves(key, got[len(got)-1].Version.Number, 50) {
		got = append(got, page...)
		if !more {
			break
		}
	}
	if len(got) != len(want) {
		w.Fatalf("%s has %d moves, want %d", key, len(got), len(want))
	}
	for i, move := range got {
		if bare := (api.KeyMove{Time: move.Time, Version: move.Version, From: move.From, To: move.To}); bare != want[i] {
			w.Fatalf("%s has the move %+v, want %+v", key, move, want[i])
		}
		w.checkCause(past, move)
		if i%20 == 1 {
			w.checkStay(past, key, move, got[i-1])
		}
	}
}

func (w *witness) checkCause(past *history.Past, move api.KeyMove) {
	if w.state.Level < clusterinfo.HistoryLevel || move.Version.Number <= w.upgraded.Number {
		return
	}
	change, problem := past.Change(move.Change)
	switch {
	case problem != nil && problem.Code != api.CodeChangeGone:
		w.Fatalf("the move %+v has no change: %v", move, problem)
	case problem != nil:
	case move.Version.Number < change.First.Number || move.Version.Number > change.Last.Number || move.Cause != change.Cause():
		w.Fatalf("the move %+v is not in its change %+v", move, change.API())
	}
}

func (w *witness) checkStay(past *history.Past, key []byte, since, until api.KeyMove) {
	then, _ := past.Ring(api.RingPoint(fmt.Sprint(until.Version.Number-1)), time.Time{})
	location, err := past.Locate(key, then)
	if err != nil || location.Past.Since == nil || location.Past.Until == nil || *location.Past.Since != since || *location.Past.Until != until {
		w.Fatalf("between %+v and %+v, %s has %+v: %v", since, until, key, location.Past, err)
	}
}

// checkList pages through all changes. Those that began after CompleteSince must all be there.
func (w *witness) checkList() {
	past := w.state.Past()
	complete, _ := past.CompleteSince(api.ChangeFilter{}, w.state.Time())
	before := w.state.History().NewestChange() + 1
	for more := true; more; {
		var page []*history.Change
		page, more = past.Changes(api.ChangeFilter{}, before, 333)
		for _, change := range page {
			if change.ID >= before || change.ID != before-1 && change.Time > complete.UnixMilli() {
				w.Fatalf("change %d follows change %d", change.ID, before)
			}
			if !isKnownKind(change.Kind) {
				w.Fatalf("changeKinds lacks %q", change.Kind)
			}
			before = change.ID
		}
	}
	if before != past.OldestChange() || complete.IsZero() && before != 1 {
		w.Errorf("the list ends with change %d; the oldest is %d, and it is complete since %v", before, past.OldestChange(), complete)
	}
}

// checkChangesAddUp applies the differences of all changes in their order.
func (w *witness) checkChangesAddUp(s *State) {
	past, sum := s.Past(), make([]api.NodeID, s.Slots.Count())
	for slot := range sum {
		sum[slot] = w.upgraded.Nodes.At(w.upgraded.Ring().Table().Primary(ring.Slot(slot))).ID()
	}
	for id := w.upgraded.History().NewestChange() + 1; id <= s.History().NewestChange(); id++ {
		if change, _ := past.Change(id); change.Kind == api.ChangeKindData {
			continue
		}
		diff, problem := past.DiffChange(fmt.Sprint(id))
		if problem != nil {
			w.Fatalf("change %d: %v", id, problem)
		}
		for _, slot := range diff.Slots {
			if !slices.Equal(primaryIn(slot.Before), primaryIn(slot.After)) {
				sum[slot.Slot] = append(slot.After.Replicas, "")[0]
			}
		}
	}
	for slot, got := range sum {
		isByOlderChange := s.Slots.At(ring.Slot(slot)).MovedBy <= w.upgraded.History().NewestChange()
		if want := w.notes[len(w.notes)-1].primary(ring.Slot(slot)); got != want && !isByOlderChange {
			w.Fatalf("the changes give slot %d to %q, want %q by change %d", slot, got, want, s.Slots.At(ring.Slot(slot)).MovedBy)
		}
	}
}

// primaryIn returns the primary of a slot in a difference, as a list that may be empty.
func primaryIn(owner api.SlotOwner) []api.NodeID { return owner.Replicas[:min(1, len(owner.Replicas))] }
