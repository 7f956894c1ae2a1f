package archive

import (
	"encoding/binary"
	"time"
)

// Bundles, blocks and indexes consist of numbers, as uvarints, and of bytes that follow their length.

func appendNumbers(dst []byte, numbers ...uint64) []byte {
	for _, number := range numbers {
		dst = binary.AppendUvarint(dst, number)
	}
	return dst
}

func appendBytes[T string | []byte](dst []byte, data T) []byte {
	return append(appendNumbers(dst, uint64(len(data))), data...)
}

func appendTexts(dst []byte, texts []string) []byte {
	dst = appendNumbers(dst, uint64(len(texts)))
	for _, text := range texts {
		dst = appendBytes(dst, text)
	}
	return dst
}

// microsOf returns the microseconds since 1970, and 0 for the zero time.
func microsOf(at time.Time) uint64 { return uint64(max(0, at.UnixMicro())) }

func timeOf(micros uint64) time.Time {
	if micros == 0 {
		return time.Time{}
	}
	return time.UnixMicro(int64(micros)).UTC()
}

// flagsOf returns a bit for each flag, the lowest for the first.
func flagsOf(flags ...bool) (bits uint64) {
	for i, isSet := range flags {
		if isSet {
			bits |= 1 << i
		}
	}
	return bits
}

// decoder reads such fields. After a malformed one it returns zeros, and isBad is set.
type decoder struct {
	rest  []byte
	isBad bool
}

func (d *decoder) more() bool { return len(d.rest) > 0 }

func (d *decoder) fail() { d.rest, d.isBad = nil, true }

func (d *decoder) number() uint64 {
	number, size := binary.Uvarint(d.rest)
	if size <= 0 {
		d.fail()
		return 0
	}
	d.rest = d.rest[size:]
	return number
}

// count reads the number of things that follow, each of which has at least a byte.
func (d *decoder) count() int {
	count := d.number()
	if count > uint64(len(d.rest)) {
		d.fail()
		return 0
	}
	return int(count)
}

// bytes returns a part of what the decoder reads, not a copy.
func (d *decoder) bytes() []byte {
	size := d.count()
	data := d.rest[:size:size]
	d.rest = d.rest[size:]
	return data
}

func (d *decoder) texts() (texts []string) {
	for range d.count() {
		texts = append(texts, string(d.bytes()))
	}
	return texts
}

func (d *decoder) flags(flags ...*bool) {
	bits := d.number()
	for i, flag := range flags {
		*flag = bits&(1<<i) != 0
	}
}
