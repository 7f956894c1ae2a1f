package fsm

import (
	"cmp"
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/ledger"
)

// ledgerLimits are the most bytes that each piece of the ledger has. No piece takes room from another. Members must agree on them, so only
// a new level may change them. Tests lower them.
var ledgerLimits = struct {
	moves, marks int
	shelves      [classCount]int
}{
	moves:   9 << 20,
	marks:   2 << 20,
	shelves: [classCount]int{classData: 1 << 20, classAutomatic: 3 << 20, classPeople: 2 << 20},
}

// ringLedger is the part with the long history. It is empty below api.HistoryLevel. See decision 75.
type ringLedger struct {
	// Moves has the primaries and the nodes of every version that has changed one of them.
	Moves ledger.Track `json:"moves"`
	// Marks has all replicas before and after each change with which people have moved slots. So these changes can be compared and
	// rolled back to, however many moves Stead has made since.
	Marks ledger.Track `json:"marks,omitzero"`
	// Shelves have the changes that have left the list, by their class.
	Shelves [classCount]ledger.Shelf `json:"shelves"`
	// CausesAfter is the last change from before the level. Only the moves of later changes are all credited to them.
	CausesAfter api.ChangeID `json:"causes_after,omitempty"`
}

func (*ringLedger) commands() commandTable { return nil }

func (l *ringLedger) check(*State) error {
	err := cmp.Or(l.Moves.Check(), l.Marks.Check())
	for _, shelf := range l.Shelves {
		err = cmp.Or(err, shelf.Check())
	}
	if err != nil {
		return fmt.Errorf("cannot read the ledger: %w", err)
	}
	return nil
}

// restore keeps the ledger of the history that changeLog.adopt has kept, because it names the changes by their IDs. Only members that
// have run all the time know what happened after the snapshot.
func (l *ringLedger) restore(t *txn, from *State, start GenerationStart) {
	switch {
	case t.state.Level < api.HistoryLevel:
	case keepsOwnHistory(t.before, from) && start.Kind != "recover":
		*l = t.before.endedLedger()
	default:
		l.rebuild(t, from)
	}
}

func (l *ringLedger) rebuild(t *txn, lost *State) {
	if t.state.Level >= api.HistoryLevel {
		*l, t.unknownSince = lost.endedLedger(), lost.Clock
	}
}

// redact removes all: nodes upload that snapshot often, and a rebuild does not need the ledger.
func (l *ringLedger) redact()                  { *l = ringLedger{} }
func (*ringLedger) needsArchiving(*State) bool { return false }

// ledger returns the state's ledger. A state without one has only what its ring versions say.
func (s *State) ledger() ringLedger {
	if s.parts.Ledger.Moves.IsEmpty() {
		return s.ledgerOfVersions()
	}
	return s.parts.Ledger
}

// endedLedger returns the ledger of a state whose generation ends.
func (s *State) endedLedger() ringLedger {
	ended := s.ledger()
	ended.Moves = ended.Moves.End(ledger.Point{Version: s.Version(), Time: s.Clock})
	return ended
}

// recordHistory adds to the ledger what a command has done. It is the last step of the command.
func (t *txn) recordHistory() {
	if t.state.Level < api.HistoryLevel {
		return
	}
	l := &t.state.parts.Ledger
	switch {
	case l.Moves.IsEmpty():
		*l = t.state.ledgerOfVersions()
	case t.state.Generation != t.before.Generation:
		l.beginGeneration(t)
	default:
		l.recordStep(t)
	}
	l.mark(t)
	l.shelve(t.dropped)
}

// beginGeneration records the ring of a restore or a rebuild. That change has moved every slot, if only to where it was.
func (l *ringLedger) beginGeneration(t *txn) {
	s := &t.state
	l.Moves = l.Moves.Begin(t.point(), s.Settings.HashKey, onlyPrimaries(s.Table()), t.unknownSince).Trim(ledgerLimits.moves)
	for _, slot := range s.slots.each() { // no other state has this table
		slot.MovedBy = t.result.Change
	}
}

// recordStep records the version that the command has made, if that has moved a primary or changed a node.
func (l *ringLedger) recordStep(t *txn) {
	if t.state.Number == t.before.Number {
		return
	}
	s := &t.state
	record := s.versions.newest()
	step := ledger.Step{Point: t.point()}
	for i, number := range record.Before.Slots {
		slot := s.slots.at(number)
		if is := slot.servedBy(); is != record.primaryBefore(i) {
			step.Rows = append(step.Rows, ledger.Row{Slot: number, Replicas: []ring.NodeIndex{is}, Change: slot.MovedBy})
		}
	}
	for _, was := range record.Before.Nodes {
		step.Nodes = append(step.Nodes, ledger.NodeEdit{Index: was.Index, Was: was.Node, Is: s.NodeAt(was.Index).ringNode()})
	}
	if !step.IsEmpty() {
		l.Moves = l.Moves.Append(step).Trim(ledgerLimits.moves)
	}
}

// point returns the version after the command.
func (t *txn) point() ledger.Point {
	point := ledger.Point{Version: t.state.Version(), Time: t.header.Time}
	if t.state.Number != t.before.Number {
		point.Change = t.changeOfVersion()
	}
	return point
}

// mark records the rings before and after the command, if it has begun or ended a change with which people move slots.
func (l *ringLedger) mark(t *txn) {
	if !t.isPeoplesMove() {
		return
	}
	before := ledger.Point{Version: t.before.Version(), Time: t.header.Time}
	if t.before.Generation == t.state.Generation {
		l.Marks = l.Marks.Record(before, t.before.Settings.HashKey, t.before.Table())
	}
	l.Marks = l.Marks.Record(t.point(), t.state.Settings.HashKey, t.state.Table()).Trim(ledgerLimits.marks)
}

func (t *txn) isPeoplesMove() bool {
	for _, id := range t.updated {
		change := t.state.changes.find(id)
		if change == nil || classOf(change.Kind, change.Actor) != classPeople {
			continue
		}
		if change.isUnfinished() || change.Planned() || len(t.oldSlots) > 0 {
			return true
		}
	}
	return false
}

// shelve keeps changes that have left the list.
func (l *ringLedger) shelve(changes []*Change) {
	for _, change := range changes {
		class := classOf(change.Kind, change.Actor)
		kept := change.stored()
		if class == classData {
			kept.Words, kept.Detail = change.withoutKeys().Words, change.outcome()
		}
		l.Shelves[class] = l.Shelves[class].Add(kept).Trim(ledgerLimits.shelves[class])
	}
}

// onlyPrimaries returns a table without its followers and epochs.
func onlyPrimaries(table *ring.Table) *ring.Table {
	primaries := ring.NewTable(table.Cluster, table.Bits, 1)
	primaries.Version, primaries.Nodes = table.Version, table.Nodes
	for slot := range primaries.Owners {
		primaries.Owners[slot] = table.Primary(ring.Slot(slot))
	}
	return primaries
}

// stored returns the change as the ledger has it.
func (c *Change) stored() ledger.Change {
	return ledger.Change{
		ID: c.ID, Kind: c.Kind, Node: c.Node, Actor: c.Actor, Words: c.Words, Detail: c.Detail, Status: c.Status,
		Time: c.Time, Finished: c.Finished, First: c.First, Last: c.Last, With: c.With,
		Done: c.Progress.Done, Total: c.Progress.Total, LeavesState: c.LeavesState, IsLossy: c.Lossy, IsPlanned: c.Planned(),
	}
}

// shelvedChange returns a change of the ledger.
func shelvedChange(c *ledger.Change) *Change {
	return &Change{
		ID: c.ID, Kind: c.Kind, Node: c.Node, Actor: c.Actor, Words: c.Words, Detail: c.Detail, Status: c.Status,
		Time: c.Time, Finished: c.Finished, First: c.First, Last: c.Last, With: c.With,
		Progress: api.Progress{Done: c.Done, Total: c.Total}, LeavesState: c.LeavesState, Lossy: c.IsLossy,
		isShelved: true, wasPlanned: c.IsPlanned,
	}
}
