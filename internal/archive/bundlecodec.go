package archive

import (
	"encoding/binary"
	"encoding/json"

	"github.com/stead-io/stead/api"
)

// encode returns the bundle as it is stored: its begins and completes as JSON, its segments and its chunks, each list after its length.
func (b *Bundle) encode() []byte {
	marks, err := json.Marshal(b)
	if err != nil {
		panic(err) // no field can fail
	}
	raw := appendNumbers(appendBytes(make([]byte, 0, b.Size()), marks), uint64(len(b.Segments)))
	for _, segment := range b.Segments {
		raw = appendNumbers(appendPosition(appendNumbers(raw, uint64(segment.Slot)), segment.After), uint64(len(segment.Records)))
		for _, r := range segment.Records {
			raw = appendNumbers(appendPosition(raw, r.Position), uint64(r.Effect), microsOf(r.Time), uint64(r.Part), flagsOf(r.Continues, r.Deletes))
			raw = appendBytes(appendTexts(appendBytes(raw, r.Key), r.Requests), r.Data)
		}
	}
	raw = appendNumbers(raw, uint64(len(b.Chunks)))
	for _, c := range b.Chunks {
		raw = appendNumbers(appendPosition(raw, c.At), uint64(c.Slot), uint64(c.Part), microsOf(c.Time), uint64(c.Index), flagsOf(c.IsLast, c.IsAbsent))
		raw = appendBytes(appendBytes(appendNumbers(raw, uint64(c.Base.Epoch), c.Base.Number, c.Number), c.Key), c.Data)
	}
	return raw
}

func appendPosition(dst []byte, p Position) []byte {
	return binary.AppendUvarint(appendNumbers(dst, uint64(p.Epoch), p.Seq), p.Digest)
}

func (d *decoder) position() Position {
	return Position{Epoch: api.Epoch(d.number()), Seq: d.number(), Digest: d.number()}
}

// decodeBundle returns a bundle that shares the memory of raw.
func decodeBundle(raw []byte) (b *Bundle, ok bool) {
	b, in := new(Bundle), &decoder{rest: raw}
	if json.Unmarshal(in.bytes(), b) != nil {
		return nil, false
	}
	for left := in.count(); left > 0 && !in.isBad; left-- {
		b.Segments = append(b.Segments, in.segment())
	}
	for left := in.count(); left > 0 && !in.isBad; left-- {
		c := Chunk{At: in.position(), Slot: api.Slot(in.number()), Part: in.part(), Time: timeOf(in.number()), Index: uint32(in.number())}
		in.flags(&c.IsLast, &c.IsAbsent)
		c.Base, c.Number = LineID{Epoch: api.Epoch(in.number()), Number: in.number()}, in.number()
		c.Key, c.Data = in.key(), in.bytes()
		b.Chunks = append(b.Chunks, c)
	}
	return b, !in.isBad && !in.more()
}

func (d *decoder) segment() Segment {
	s := Segment{Slot: api.Slot(d.number()), After: d.position()}
	for left := d.count(); left > 0 && !d.isBad; left-- {
		r := Record{Position: d.position(), Effect: Effect(d.number()), Time: timeOf(d.number()), Part: d.part()}
		d.flags(&r.Continues, &r.Deletes)
		r.Key, r.Requests, r.Data = d.key(), d.texts(), d.bytes()
		if s.Records = append(s.Records, r); r.Seq != s.After.Seq+uint64(len(s.Records)) || r.Effect > Breaks {
			d.fail()
		}
	}
	return s
}

func (d *decoder) part() Part {
	part := d.number()
	if part > uint64(Alarms) {
		d.fail()
	}
	return Part(part)
}

func (d *decoder) key() []byte {
	key := d.bytes()
	if len(key) > keyLengthMax {
		d.fail()
	}
	return key
}
