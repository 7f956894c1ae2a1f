package wanttable

import (
	"cmp"
	"encoding/base64"
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// Document is a want table. Chunks are indexes into the Chunks of the snapshot.
type Document struct {
	Chunks []int        `json:"chunks,omitempty"`
	Names  []api.NodeID `json:"names,omitempty"`
	// Replicas is the length of a row, 0 if it is that of the settings.
	Replicas int `json:"replicas,omitempty"`
}

// Encoder stores each chunk of the tables in a snapshot once. It recognises shared chunks by their address.
type Encoder struct {
	replicas int                     // of the settings
	places   map[*ring.NodeIndex]int // index in chunks, by the address of the chunk's first element
	chunks   []string
}

// NewEncoder returns the encoder for a snapshot whose settings have a number of replicas.
func NewEncoder(replicas int) *Encoder {
	return &Encoder{replicas: replicas, places: make(map[*ring.NodeIndex]int)}
}

// Add stores the new chunks of a table, and returns its document.
func (p *Encoder) Add(want Table) Document {
	if want.Replicas == 0 {
		return Document{}
	}
	doc := Document{Names: want.Names}
	if want.Replicas != p.replicas {
		doc.Replicas = want.Replicas
	}
	for _, chunk := range want.Chunks {
		place, known := p.places[&chunk[0]]
		if !known {
			place = len(p.chunks)
			p.chunks = append(p.chunks, base64.StdEncoding.EncodeToString(Pack(chunk)))
			p.places[&chunk[0]] = place
		}
		doc.Chunks = append(doc.Chunks, place)
	}
	return doc
}

// Chunks returns the chunks of all tables that were added.
func (p *Encoder) Chunks() []string { return p.chunks }

// Decoder reads the tables of a snapshot. They share their chunks as they did before it.
type Decoder struct {
	slots, replicas int // of the settings
	chunks          [][]ring.NodeIndex
}

// NewDecoder returns the decoder for a snapshot with these chunks, and a number of slots and replicas.
func NewDecoder(chunks []string, slots, replicas int) (*Decoder, error) {
	d := &Decoder{slots: slots, replicas: replicas, chunks: make([][]ring.NodeIndex, len(chunks))}
	for i, text := range chunks {
		packed, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			return nil, err
		}
		d.chunks[i], err = Unpack(packed, len(packed)/2)
		if err != nil {
			return nil, err
		}
	}
	return d, nil
}

// Table returns the table of a document.
func (d *Decoder) Table(want Document) (Table, error) {
	table := Table{Replicas: cmp.Or(want.Replicas, d.replicas), Names: want.Names}
	if table.Replicas < 1 || table.Replicas > api.ReplicasMax {
		return table, fmt.Errorf("a want table has rows of %d replicas", table.Replicas)
	}
	if len(want.Chunks) != ChunkCount {
		return table, fmt.Errorf("a want table has %d chunks, not %d", len(want.Chunks), ChunkCount)
	}
	for i, place := range want.Chunks {
		if place < 0 || place >= len(d.chunks) {
			return table, fmt.Errorf("a want table has chunk %d, which does not exist", place)
		}
		if size := d.slots / ChunkCount * table.Replicas; len(d.chunks[place]) != size {
			return table, fmt.Errorf("a chunk of a want table has %d entries, not %d", len(d.chunks[place]), size)
		}
		table.Chunks[i] = d.chunks[place]
	}
	return table, nil
}
