package ledger

import (
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// Point is a version of the ring.
type Point struct {
	Version api.Version  `json:"version"`
	Time    int64        `json:"time"`             // in milliseconds since 1970
	Change  api.ChangeID `json:"change,omitempty"` // that has made the version
}

// Step is how a ring differs from the one before it in a Track.
type Step struct {
	Point
	Rows  []Row // in the order of their slots
	Nodes []NodeEdit
}

// Row is a slot with its new replicas.
type Row struct {
	Slot     ring.Slot
	Replicas []ring.NodeIndex // as many as the track has for each slot
	Change   api.ChangeID     // that has moved the slot; 0 if none is known
}

// NodeEdit is a node whose entry in the ring has changed.
type NodeEdit struct {
	Index   ring.NodeIndex
	Was, Is ring.Node
}

// IsEmpty reports whether the ring is the same as before.
func (s Step) IsEmpty() bool { return len(s.Rows) == 0 && len(s.Nodes) == 0 }

// stepBetween returns the step from one table to another of the same shape.
func stepBetween(was, is *ring.Table, point Point) Step {
	step := Step{Point: point}
	for i := range is.Bits.Slots() {
		slot := ring.Slot(i)
		if !slices.Equal(was.ReplicasOf(slot), is.ReplicasOf(slot)) {
			step.Rows = append(step.Rows, Row{Slot: slot, Replicas: is.ReplicasOf(slot), Change: point.Change})
		}
	}
	for i := range max(len(was.Nodes), len(is.Nodes)) {
		edit := NodeEdit{Index: ring.NodeIndex(i)}
		edit.Was, _ = was.Node(edit.Index)
		edit.Is, _ = is.Node(edit.Index)
		if edit.Was != edit.Is {
			step.Nodes = append(step.Nodes, edit)
		}
	}
	return step
}

// step writes the version, time and change as differences from the step before, then the rows, then the nodes. The move of one slot takes
// about eight bytes.
func (w *writer) step(step Step, last Point) {
	w.number(step.Version.Number - last.Version.Number)
	w.number(uint64(step.Time - last.Time))
	w.signed(int64(step.Change - last.Change))
	w.flagged(uint64(len(step.Rows)), len(step.Nodes) > 0)
	var previous ring.Slot
	for _, row := range step.Rows {
		hasOwnChange := row.Change != step.Change
		w.flagged(uint64(row.Slot-previous), hasOwnChange)
		if hasOwnChange {
			w.number(uint64(row.Change))
		}
		w.indexes(row.Replicas)
		previous = row.Slot
	}
	if len(step.Nodes) == 0 {
		return
	}
	w.number(uint64(len(step.Nodes)))
	for _, edit := range step.Nodes {
		w.number(uint64(edit.Index))
		w.node(edit.Was, edit.Is)
	}
}

// indexes writes each index plus one, which makes ring.NoNode 0.
func (w *writer) indexes(indexes []ring.NodeIndex) {
	for _, index := range indexes {
		w.number(uint64(index + 1))
	}
}

// node writes the status of a node, and its id and address if they are new.
func (w *writer) node(was, is ring.Node) {
	isNew := was.ID != is.ID || was.Address != is.Address
	w.flagged(uint64(is.Status), isNew)
	if isNew {
		w.text(string(is.ID))
		w.text(is.Address)
	}
}

func (r *reader) indexes(into []ring.NodeIndex) {
	for i := range into {
		into[i] = ring.NodeIndex(r.below(int(ring.NoNode)+1)) - 1
	}
}

func (r *reader) node(into *ring.Node) {
	status, isNew := r.flagged()
	into.Status = ring.Status(status)
	if isNew {
		into.ID = api.NodeID(r.text())
		into.Address = r.text()
	}
}
