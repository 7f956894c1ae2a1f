package ringstate

import (
	"errors"
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
)

// Snapshot is what a snapshot has of the nodes and the slots.
type Snapshot struct {
	NodeSpan              int // number of node indexes, free ones included
	Nodes                 []*Node
	Removed               []Removed
	Kind                  api.Kind
	Slots                 []Slot
	Want                  wanttable.Document
	SlotsIndex, PlanIndex uint64
}

// NewSnapshot returns the nodes and the slots for a snapshot. It adds the wanted replicas to wants.
func NewSnapshot(nodes *Nodes, slots *Slots, wants *wanttable.Encoder) Snapshot {
	doc := Snapshot{
		NodeSpan: len(nodes.byIndex), Nodes: nodes.List(), Removed: nodes.removed, Kind: nodes.kind,
		Want: wants.Add(slots.want), SlotsIndex: slots.slotsIndex, PlanIndex: slots.planIndex,
	}
	for _, slot := range slots.each() {
		doc.Slots = append(doc.Slots, *slot)
	}
	return doc
}

// Tables returns the nodes and the slots in a snapshot with that head. View.Check has yet to accept them.
func (doc Snapshot) Tables(info *clusterinfo.Info, wants *wanttable.Decoder) (Nodes, Slots, error) {
	nodes := Nodes{removed: doc.Removed, kind: doc.Kind}
	slots := Slots{slotsIndex: doc.SlotsIndex, planIndex: doc.PlanIndex}
	if info.Cluster == "" {
		return nodes, slots, nil
	}
	err := doc.readNodes(&nodes)
	if err == nil {
		err = doc.readSlots(&slots, info)
	}
	if err == nil {
		slots.want, err = wants.Table(doc.Want)
	}
	return nodes, slots, err
}

func (doc Snapshot) readNodes(nodes *Nodes) error {
	if doc.NodeSpan < 0 || doc.NodeSpan > int(ring.NoNode) {
		return fmt.Errorf("%d node indexes are not possible", doc.NodeSpan)
	}
	nodes.byIndex = make([]*Node, doc.NodeSpan)
	for _, node := range doc.Nodes {
		if node == nil || int(node.Index) >= len(nodes.byIndex) || nodes.byIndex[node.Index] != nil {
			return errors.New("a node has no valid index, or the same as another node")
		}
		nodes.byIndex[node.Index] = node
		nodes.byID = append(nodes.byID, uint16(node.Index)) // nodes are ordered by ID, which Check verifies
		nodes.awaited += countIf(node.Awaited)
	}
	return nil
}

func (doc Snapshot) readSlots(slots *Slots, info *clusterinfo.Info) error {
	count := 1 << info.Settings.SlotBits
	if len(doc.Slots) != count {
		return fmt.Errorf("there are %d slots, not %d", len(doc.Slots), count)
	}
	slots.reset(count)
	if !info.HandsOver() {
		slots.tableIndex = info.Index
	}
	for i, slot := range doc.Slots {
		slots.set(ring.Slot(i), slot)
		slots.recovering += countIf(slot.Recovering())
	}
	return nil
}
