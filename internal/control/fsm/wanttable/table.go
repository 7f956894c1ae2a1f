// Package wanttable owns the table of the replicas that each slot should have, and its encodings in commands and snapshots. The ring has
// one such table, and each planned change in the history keeps the one that it led to.
package wanttable

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// ChunkCount is the number of chunks of a want table. Want tables share the chunks that are equal.
const ChunkCount = 64

// Table holds the wanted replicas of every slot: a row of node indexes, with ring.NoNode for vacant places at the
// end. Changes keep the table that they led to, so its chunks are never modified in place.
type Table struct {
	Replicas int // length of a row
	Chunks   [ChunkCount][]ring.NodeIndex
	// Names are the IDs of the nodes by index. They are part of the table because the index of a removed node is reused.
	Names []api.NodeID
}

// New returns a table in which no slot wants a replica.
func New(count, replicas int) Table {
	table := Table{Replicas: replicas}
	for c := range table.Chunks {
		table.Chunks[c] = slices.Repeat([]ring.NodeIndex{ring.NoNode}, count/ChunkCount*replicas)
	}
	return table
}

// Row returns the places of a slot.
func (t *Table) Row(slot ring.Slot) []ring.NodeIndex {
	size := len(t.Chunks[0]) / t.Replicas
	first := int(slot) % size * t.Replicas
	return t.Chunks[int(slot)/size][first : first+t.Replicas]
}

// Replace returns a table with the given rows. It shares the chunks that are equal.
func (t *Table) Replace(rows []ring.NodeIndex, names []api.NodeID) Table {
	next := Table{Replicas: t.Replicas, Names: names}
	size := len(t.Chunks[0])
	for c := range next.Chunks {
		next.Chunks[c] = t.Chunks[c]
		if chunk := rows[c*size : (c+1)*size]; !slices.Equal(chunk, t.Chunks[c]) {
			next.Chunks[c] = slices.Clone(chunk)
		}
	}
	return next
}

// IDs returns the wanted replicas of every slot by node ID.
func (t *Table) IDs() [][]api.NodeID {
	if t.Replicas == 0 {
		return nil
	}
	count := len(t.Chunks[0]) * ChunkCount / t.Replicas
	rows := make([][]api.NodeID, count)
	for slot := range rows {
		rows[slot] = []api.NodeID{}
		for _, index := range t.Row(ring.Slot(slot)) {
			if index != ring.NoNode && int(index) < len(t.Names) {
				rows[slot] = append(rows[slot], t.Names[index])
			}
		}
	}
	return rows
}

// Pack encodes rows of wanted replicas for a command.
func Pack(rows []ring.NodeIndex) []byte {
	packed := make([]byte, 0, 2*len(rows))
	for _, index := range rows {
		packed = binary.BigEndian.AppendUint16(packed, uint16(index))
	}
	return packed
}

// Unpack decodes a number of places that Pack has encoded.
func Unpack(packed []byte, count int) ([]ring.NodeIndex, error) {
	if len(packed) != 2*count {
		return nil, fmt.Errorf("the wanted replicas have %d bytes, not %d", len(packed), 2*count)
	}
	rows := make([]ring.NodeIndex, count)
	for i := range rows {
		rows[i] = ring.NodeIndex(binary.BigEndian.Uint16(packed[2*i:]))
	}
	return rows, nil
}
