package history

import (
	"cmp"
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/ledger"
)

// The usual values of LedgerLimits. A piece that has reached its limit drops its oldest entries.
const (
	// Limit (history): the moves of primaries, with the status and address of each node. That is about a million moves.
	movesBytesMax = 9 << 20
	// Limit (history): the places of all replicas before and after the changes that people have made. With 100 nodes and 4,096 slots, that
	// is about 2,000 changes of a weight.
	marksBytesMax = 2 << 20
	// Limit (history): the older changes of the ring that people have made. That is about 20,000 changes.
	peopleBytesMax = 2 << 20
	// Limit (history): the older changes of the ring that Stead and its nodes have made. That is about 40,000 changes.
	automaticBytesMax = 3 << 20
	// Limit (history): the older changes of data. That is about 15,000 changes.
	dataBytesMax = 1 << 20
)

// LedgerLimits are the most bytes that each piece of the ledger has. No piece takes room from another. Members must agree on them, so only
// a new level may change them. Tests lower them.
var LedgerLimits = struct {
	Moves, Marks int
	Shelves      [classCount]int
}{
	Moves:   movesBytesMax,
	Marks:   marksBytesMax,
	Shelves: [classCount]int{classData: dataBytesMax, classAutomatic: automaticBytesMax, classPeople: peopleBytesMax},
}

// Ledger is the long history. It is empty below clusterinfo.HistoryLevel.
type Ledger struct {
	// Moves has the primaries and the nodes of every version that has changed one of them.
	Moves ledger.Track `json:"moves"`
	// Marks has all replicas before and after each change with which people have moved slots. So these changes can be compared and
	// rolled back to, however many moves Stead has made since.
	Marks ledger.Track `json:"marks,omitzero"`
	// Shelves have the changes that have left the list, by their class.
	Shelves [classCount]ledger.Shelf `json:"shelves"`
	// CausesAfter is the last change from before the level. Only the moves of later changes are all credited to them.
	CausesAfter api.ChangeID `json:"causes_after,omitempty"`
	// Settings are those that the cluster has had, the oldest first. It is empty below api.PastSettingsLevel.
	Settings []SettingsEntry `json:"settings,omitempty"`
}

func (l *Ledger) check() error {
	err := cmp.Or(l.Moves.Check(), l.Marks.Check())
	for _, shelf := range l.Shelves {
		err = cmp.Or(err, shelf.Check())
	}
	if err != nil {
		return fmt.Errorf("cannot read the ledger: %w", err)
	}
	return nil
}

// ledgerOrVersions returns the ledger. A history without one has only what its ring versions say.
func (v View) ledgerOrVersions(present func() *ring.Table) Ledger {
	if v.ledger.Moves.IsEmpty() {
		return v.ledgerOfVersions(present())
	}
	return *v.ledger
}

// Ring is what the ledger reads of a ring.
type Ring interface {
	Table() *ring.Table
	// Entry returns a node's entry in the table.
	Entry(ring.NodeIndex) ring.Node
	// Primary returns the first node of a slot's row in the table, and the change that has moved the slot there.
	Primary(ring.Slot) (ring.NodeIndex, api.ChangeID)
}

// WriteLedger adds to the ledger what the command has done. It is the last step of the command. It reports whether it has recorded the
// ring of a restore or a rebuild.
func (r *Recorder) WriteLedger(before, after Ring, hasSetSlots bool) (beginsGeneration bool) {
	if r.info.Level < clusterinfo.HistoryLevel {
		return false
	}
	l := r.state.ledger
	switch {
	case l.Moves.IsEmpty():
		*l = r.state.ledgerOfVersions(after.Table())
	case r.info.Generation != r.before.info.Generation:
		l.Moves = l.Moves.Begin(r.point(), ledger.HashingOf(r.info.Settings), onlyPrimaries(after.Table()), r.unknownSince).Trim(LedgerLimits.Moves)
		beginsGeneration = true
	case r.info.Number != r.before.info.Number:
		l.recordStep(r.point(), r.state.versions.newest(), after)
	}
	if r.isPeoplesMove(hasSetSlots) {
		r.mark(before, after)
	}
	r.recordSettings()
	l.shelve(r.dropped)
	return beginsGeneration
}

// recordStep records the version that a command has made, if that has moved a primary or changed a node.
func (l *Ledger) recordStep(point ledger.Point, record *versionRecord, after Ring) {
	step := ledger.Step{Point: point, Rows: make([]ledger.Row, 0, len(record.Before.Slots))}
	for i, number := range record.Before.Slots {
		if is, movedBy := after.Primary(number); is != record.primaryBefore(i) {
			step.Rows = append(step.Rows, ledger.Row{Slot: number, Replicas: []ring.NodeIndex{is}, Change: movedBy})
		}
	}
	for _, was := range record.Before.Nodes {
		step.Nodes = append(step.Nodes, ledger.NodeEdit{Index: was.Index, Was: was.Node, Is: after.Entry(was.Index)})
	}
	if !step.IsEmpty() {
		l.Moves = l.Moves.Append(step).Trim(LedgerLimits.Moves)
	}
}

// point returns the version after the command.
func (r *Recorder) point() ledger.Point {
	point := ledger.Point{Version: r.info.Version(), Time: r.info.Clock}
	if r.info.Number != r.before.info.Number {
		point.Change = r.changeOfVersion()
	}
	return point
}

// mark records the rings before and after the command.
func (r *Recorder) mark(before, after Ring) {
	l, was := r.state.ledger, r.before.info
	if was.Generation == r.info.Generation {
		l.Marks = l.Marks.Record(ledger.Point{Version: was.Version(), Time: r.info.Clock}, ledger.HashingOf(was.Settings), before.Table())
	}
	l.Marks = l.Marks.Record(r.point(), ledger.HashingOf(r.info.Settings), after.Table()).Trim(LedgerLimits.Marks)
}

// isPeoplesMove reports whether the command has begun or ended a change with which people move slots.
func (r *Recorder) isPeoplesMove(hasSetSlots bool) bool {
	for _, id := range r.updated {
		change := r.state.changes.find(id)
		if change == nil || classOf(change.Kind, change.Actor) != classPeople {
			continue
		}
		if change.IsUnfinished() || change.Planned() || hasSetSlots {
			return true
		}
	}
	return false
}

// shelve keeps changes that have left the list.
func (l *Ledger) shelve(changes []*Change) {
	for _, change := range changes {
		class := classOf(change.Kind, change.Actor)
		kept := change.stored()
		if class == classData {
			kept.Words, kept.Detail = change.withoutKeys().Words, change.outcome()
		}
		l.Shelves[class] = l.Shelves[class].Add(kept).Trim(LedgerLimits.Shelves[class])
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
