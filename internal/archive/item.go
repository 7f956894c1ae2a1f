package archive

import (
	"bytes"
	"encoding/binary"
	"math"
	"time"

	"github.com/stead-io/stead/api"
)

// keyLengthMax is the longest key that an id has room for.
const keyLengthMax = math.MaxUint16

// item is what runs consist of. Each record and each chunk is two items: its envelope, which describes it, and its data. So the history of
// a key can be read without its data. Items are sorted by their ids, whose numbers are big-endian:
//
//	slot u16 | length u16 | key | section u8 | line: epoch u64, number u64 | seq u64 | image u64 | part u8 | index u32
type item struct{ id, value []byte }

const (
	sectionEnvelopes = 0 // the data of a part is in section 1 + part
	idTailSize       = 1 + 8 + 8 + 8 + 8 + 1 + 4
)

// place is the id of a record or chunk, without the section.
type place struct {
	slot  api.Slot
	key   []byte
	line  LineID
	seq   uint64
	image uint64 // identifies an image among those at the position; 0: it is a record
	part  Part
	index uint32
}

func slotPrefix(slot api.Slot) []byte { return binary.BigEndian.AppendUint16(nil, uint16(slot)) }

// keyPrefix returns what the ids of a key's items begin with.
func keyPrefix(slot api.Slot, key []byte) []byte {
	id := binary.BigEndian.AppendUint16(make([]byte, 0, 4+len(key)+idTailSize), uint16(slot))
	return append(binary.BigEndian.AppendUint16(id, uint16(len(key))), key...)
}

// afterPrefix returns an id that follows those with a prefix of slotPrefix or keyPrefix, and precedes all later ones.
func afterPrefix(prefix []byte) []byte { return append(bytes.Clone(prefix), 0xff, 0xff, 0xff) }

func (p place) id(section byte) []byte {
	id := append(keyPrefix(p.slot, p.key), section)
	for _, number := range [...]uint64{uint64(p.line.Epoch), p.line.Number, p.seq, p.image} {
		id = binary.BigEndian.AppendUint64(id, number)
	}
	return binary.BigEndian.AppendUint32(append(id, byte(p.part)), p.index)
}

func (p place) dataID() []byte { return p.id(1 + byte(p.part)) }

// isID reports whether placeOf can read an id.
func isID(id []byte) bool {
	return len(id) >= 4 && len(id) == 4+int(binary.BigEndian.Uint16(id[2:]))+idTailSize && Part(id[len(id)-5]) <= Alarms
}

func placeOf(id []byte) place {
	order, tail := binary.BigEndian, id[len(id)-idTailSize+1:]
	return place{
		slot: api.Slot(order.Uint16(id)), key: id[4 : len(id)-idTailSize],
		line: LineID{Epoch: api.Epoch(order.Uint64(tail)), Number: order.Uint64(tail[8:])},
		seq:  order.Uint64(tail[16:]), image: order.Uint64(tail[24:]), part: Part(tail[32]), index: order.Uint32(tail[33:]),
	}
}

// envelope describes a record or chunk.
type envelope struct {
	place
	time     time.Time
	size     int64 // of the data
	requests []string

	continues, deletes bool // see Record
	isLast, isAbsent   bool // see Chunk
	isBase             bool
	isOldest           bool // what the key had before this image has expired
}

func (e envelope) item() item {
	flags := flagsOf(e.continues, e.deletes, e.isLast, e.isAbsent, e.isBase, e.isOldest)
	return item{e.id(sectionEnvelopes), appendTexts(appendNumbers(nil, microsOf(e.time), uint64(e.size), flags), e.requests)}
}

// envelopeOf reads an item of sectionEnvelopes. Its block was authenticated.
func envelopeOf(it item) envelope {
	in := decoder{rest: it.value}
	e := envelope{place: placeOf(it.id), time: timeOf(in.number()), size: int64(in.number())}
	in.flags(&e.continues, &e.deletes, &e.isLast, &e.isAbsent, &e.isBase, &e.isOldest)
	e.requests = in.texts()
	return e
}

func compareItems(a, b item) int { return bytes.Compare(a.id, b.id) }
