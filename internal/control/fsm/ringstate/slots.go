package ringstate

import (
	"iter"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
)

// SlotKind is the kind of the last change to a slot's configuration. The values are stored in snapshots: never renumber
// them. Values from 10 on are those of ownership.ProposalKind.
type SlotKind uint8

const (
	KindNone   SlotKind = 0 // never assigned
	KindFlip   SlotKind = 1 // given to another node at once, with state none
	KindVacate SlotKind = 2 // its last node was removed
	KindReport SlotKind = 3 // restored, or changed by a report after that
	KindAssign SlotKind = 4 // given to its wanted replicas, empty
)

// String returns the name of the kind in the API. It is "" for KindNone and KindFlip.
func (k SlotKind) String() string {
	switch k {
	case KindAssign:
		return "assign"
	case KindVacate:
		return "vacate"
	case KindReport:
		return "report"
	default:
		return ownership.ProposalKind(k).String()
	}
}

// Replica is a member of an in-sync set. The store is part of it, because a node that lost its store is another replica.
type Replica struct {
	Node  ring.NodeIndex `json:"node"`
	Store api.StoreID    `json:"store,omitempty"`
}

// Slot is a slot's configuration. The wanted replicas are in the want table.
type Slot struct {
	Epoch    ring.Epoch     `json:"epoch"`
	Primary  ring.NodeIndex `json:"primary"`
	ISR      []Replica      `json:"isr,omitempty"` // in-sync set, the primary first
	Kind     SlotKind       `json:"kind,omitempty"`
	Proposer api.NodeID     `json:"proposer,omitempty"` // of the last change; "" is the control plane
	Proposal uint64         `json:"proposal,omitempty"`
	// Awaits is the node whose report the slot waits for, or allNodes. Until then no node serves the slot. "": none.
	Awaits api.NodeID `json:"awaits,omitempty"`
	// Known is the highest epoch of an earlier generation that the configuration is based on.
	Known ring.Epoch `json:"known,omitempty"`
	// MovedBy is the change that last gave the slot another primary, from clusterinfo.HistoryLevel on.
	MovedBy api.ChangeID `json:"moved_by,omitempty"`
	// Lenders are the nodes that are away and get the slot back: first its own node, then each stand-in that has lent it on. See lending.go.
	Lenders []api.NodeID `json:"lenders,omitempty"`

	// The following fields are only used in managed clusters.

	// Updated is the log index of the last change to the configuration or the wanted replicas.
	Updated uint64 `json:"updated,omitempty"`
	// WantedBy is the change that last set the wanted replicas, 0 if none did.
	WantedBy api.ChangeID `json:"wanted_by,omitempty"`
	// Claim is the in-sync set that the slot will have after its recovery, the primary first. It contains node IDs,
	// because some of the nodes may not be registered.
	Claim []api.Replica `json:"claim,omitempty"`

	// The following fields are only used if the cluster checks disks, see comparison.go.

	// Former are the nodes that have left the in-sync set and may still have the state, see ownership.Former.
	Former []api.NodeID `json:"former,omitempty"`
	// GivenUp is the last epoch that began without the state of the one before, as after Force. 0: there was none.
	GivenUp ring.Epoch `json:"given_up,omitempty"`
	// Reports are those of this epoch, while the logs are compared.
	Reports []LogReport `json:"reports,omitempty"`
}

// Recovering reports whether the slot waits for reports.
func (s Slot) Recovering() bool { return s.Awaits != "" }

// replicas returns the slot's row in the ring table: the primary, then the followers. It is empty while the slot recovers
// or is undecided.
func (s Slot) replicas(width int) []ring.NodeIndex {
	row := make([]ring.NodeIndex, width)
	s.putReplicas(row)
	return row
}

// servedBy returns the first node of the slot's row in the ring table.
func (s *Slot) servedBy() ring.NodeIndex {
	var row [1]ring.NodeIndex
	s.putReplicas(row[:])
	return row[0]
}

// putReplicas sets the slot's row in the ring table.
func (s *Slot) putReplicas(row []ring.NodeIndex) {
	for i := range row {
		row[i] = ring.NoNode
	}
	if s.Recovering() || s.Undecided() != "" {
		return
	}
	row[0] = s.Primary
	n := 1
	for i := range s.ISR {
		if node := s.ISR[i].Node; node != s.Primary && n < len(row) {
			row[n] = node
			n++
		}
	}
}

// chunkSlots is how many slots a chunk of Slots has. A command copies only the chunks that it modifies; the state shares
// the others with the state before.
const chunkSlots = 64

// Slots holds the configuration and the wanted replicas of each slot. Commands change it with a slotEditor, which copies it first.
type Slots struct {
	chunks     [][]Slot
	want       wanttable.Table
	recovering int // slots that are not served until stores have reported

	slotsIndex uint64 // see Index
	// tableIndex is the log index of the last change to any slot or wanted replicas with state none, where slots do not
	// record it themselves. Snapshots do not contain it: a restored state treats all slots as changed.
	tableIndex uint64
	planIndex  uint64 // see View.PlanBase
}

// reset replaces the configurations with those of slots that were never assigned.
func (s *Slots) reset(count int) {
	slots := make([]Slot, count)
	for i := range slots {
		slots[i].Primary = ring.NoNode
	}
	s.chunks, s.recovering = slices.Collect(slices.Chunk(slots, chunkSlots)), 0
}

// found is like reset, but all slots share one chunk, so only a slotEditor may change them. The first state of a service stays in use
// for long, and would otherwise take as much memory as its present one.
func (s *Slots) found(count int) {
	s.reset(chunkSlots)
	s.chunks = slices.Repeat(s.chunks, count/chunkSlots)
}

// Count returns the number of slots, 0 before the cluster is founded.
func (s *Slots) Count() int {
	if len(s.chunks) == 0 {
		return 0
	}
	return (len(s.chunks)-1)*chunkSlots + len(s.chunks[len(s.chunks)-1])
}

// At returns a slot's configuration.
func (s *Slots) At(slot ring.Slot) Slot { return s.chunks[slot/chunkSlots][slot%chunkSlots] }

// set modifies the table in place.
func (s *Slots) set(slot ring.Slot, config Slot) {
	s.chunks[slot/chunkSlots][slot%chunkSlots] = config
}

// all iterates over the slots in ascending order. The loop may modify the table: each slot is read just before its turn.
func (s *Slots) all() iter.Seq2[ring.Slot, Slot] {
	return func(yield func(ring.Slot, Slot) bool) {
		for i := range s.Count() {
			if !yield(ring.Slot(i), s.At(ring.Slot(i))) {
				return
			}
		}
	}
}

// each iterates over the slots in ascending order without copying them. The loop must not modify them.
func (s *Slots) each() iter.Seq2[ring.Slot, *Slot] {
	return func(yield func(ring.Slot, *Slot) bool) {
		number := ring.Slot(0)
		for _, chunk := range s.chunks {
			for i := range chunk {
				if !yield(number, &chunk[i]) {
					return
				}
				number++
			}
		}
	}
}
