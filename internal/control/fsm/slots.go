package fsm

import (
	"encoding/binary"
	"fmt"
	"iter"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/api/ring"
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
	// MovedBy is the change that last gave the slot another primary, from api.HistoryLevel on.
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

	// The following fields are only used if State.ChecksDisks, see comparison.go.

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

// chunkSlots is how many slots a chunk of a slotTable has. A command copies only the chunks that it modifies; the state shares
// the others with the state before.
const chunkSlots = 64

// slotTable holds the configurations of all slots.
type slotTable struct{ chunks [][]Slot }

func newSlotTable(count int) slotTable {
	slots := make([]Slot, count)
	for i := range slots {
		slots[i].Primary = ring.NoNode
	}
	return slotTable{slices.Collect(slices.Chunk(slots, chunkSlots))}
}

func (t *slotTable) count() int {
	if len(t.chunks) == 0 {
		return 0
	}
	return (len(t.chunks)-1)*chunkSlots + len(t.chunks[len(t.chunks)-1])
}

func (t *slotTable) at(slot ring.Slot) Slot { return t.chunks[slot/chunkSlots][slot%chunkSlots] }

// set modifies the table in place.
func (t *slotTable) set(slot ring.Slot, config Slot) {
	t.chunks[slot/chunkSlots][slot%chunkSlots] = config
}

// all iterates over the slots in ascending order. The loop may modify the table: each slot is read just before its turn.
func (t *slotTable) all() iter.Seq2[ring.Slot, Slot] {
	return func(yield func(ring.Slot, Slot) bool) {
		for i := range t.count() {
			if !yield(ring.Slot(i), t.at(ring.Slot(i))) {
				return
			}
		}
	}
}

// each iterates over the slots in ascending order without copying them. The loop must not modify them.
func (t *slotTable) each() iter.Seq2[ring.Slot, *Slot] {
	return func(yield func(ring.Slot, *Slot) bool) {
		number := ring.Slot(0)
		for _, chunk := range t.chunks {
			for i := range chunk {
				if !yield(number, &chunk[i]) {
					return
				}
				number++
			}
		}
	}
}

// chunkCount is the number of chunks of a want table. Want tables share the chunks that are equal.
const chunkCount = 64

// wantTable holds the wanted replicas of every slot: a row of node indexes, with ring.NoNode for vacant places at the
// end. Changes keep the table that they led to, so its chunks are never modified in place.
type wantTable struct {
	replicas int // length of a row
	chunks   [chunkCount][]ring.NodeIndex
	// names are the IDs of the nodes by index. They are part of the table because the index of a removed node is reused.
	names []api.NodeID
}

func newWantTable(count, replicas int) wantTable {
	table := wantTable{replicas: replicas}
	for c := range table.chunks {
		table.chunks[c] = slices.Repeat([]ring.NodeIndex{ring.NoNode}, count/chunkCount*replicas)
	}
	return table
}

func (t *wantTable) row(slot ring.Slot) []ring.NodeIndex {
	size := len(t.chunks[0]) / t.replicas
	first := int(slot) % size * t.replicas
	return t.chunks[int(slot)/size][first : first+t.replicas]
}

// replace returns a table with the given rows. It shares the chunks that are equal.
func (t *wantTable) replace(rows []ring.NodeIndex, names []api.NodeID) wantTable {
	next := wantTable{replicas: t.replicas, names: names}
	size := len(t.chunks[0])
	for c := range next.chunks {
		next.chunks[c] = t.chunks[c]
		if chunk := rows[c*size : (c+1)*size]; !slices.Equal(chunk, t.chunks[c]) {
			next.chunks[c] = slices.Clone(chunk)
		}
	}
	return next
}

// ids returns the wanted replicas of every slot by node ID.
func (t *wantTable) ids() [][]api.NodeID {
	if t.replicas == 0 {
		return nil
	}
	count := len(t.chunks[0]) * chunkCount / t.replicas
	rows := make([][]api.NodeID, count)
	for slot := range rows {
		rows[slot] = []api.NodeID{}
		for _, index := range t.row(ring.Slot(slot)) {
			if index != ring.NoNode && int(index) < len(t.names) {
				rows[slot] = append(rows[slot], t.names[index])
			}
		}
	}
	return rows
}

// PackWant encodes rows of wanted replicas for a Want or ApplyPlan command.
func PackWant(rows []ring.NodeIndex) []byte {
	packed := make([]byte, 0, 2*len(rows))
	for _, index := range rows {
		packed = binary.BigEndian.AppendUint16(packed, uint16(index))
	}
	return packed
}

func unpackWant(packed []byte, count int) ([]ring.NodeIndex, error) {
	if len(packed) != 2*count {
		return nil, fmt.Errorf("the wanted replicas have %d bytes, not %d", len(packed), 2*count)
	}
	rows := make([]ring.NodeIndex, count)
	for i := range rows {
		rows[i] = ring.NodeIndex(binary.BigEndian.Uint16(packed[2*i:]))
	}
	return rows, nil
}
