package kv

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// record is one write in the log. Numbers are big-endian. A node that cannot decode a record, because another version wrote it,
// stops: if it skipped the record, its state would differ from that of the other replicas.
//
//	form u8 | outcome u8 | hash u64 | time u64 | writer u64 | number u64 | length u16 | key | length u16 | name |
//	length u8 | idempotency key | fingerprint 16, if there is a key | length u8 | content type | value
type record struct {
	outcome     outcome
	at          entryPlace  // without the slot, which the log has
	time        uint64      // in ms since 1970, by the primary's clock
	entry       storedEntry // of a PUT
	idempotency string      // the Idempotency-Key; empty: none
	fingerprint fingerprint
}

// idempotencyKeyLengthMax is the largest length of an Idempotency-Key, in bytes.
const idempotencyKeyLengthMax = 255

var errRecord = errors.New("malformed record, or one of another version")

func (r record) append() []byte {
	size := 64 + len(r.at.Key) + len(r.at.Name) + len(r.idempotency) + fingerprintSize + len(r.entry.ContentType) + len(r.entry.Value)
	dst := append(make([]byte, 0, size), recordForm, byte(r.outcome))
	dst = binary.BigEndian.AppendUint64(dst, r.at.Hash)
	dst = binary.BigEndian.AppendUint64(dst, r.time)
	dst = appendVersion(dst, r.entry.Version)
	dst = append(binary.BigEndian.AppendUint16(dst, uint16(len(r.at.Key))), r.at.Key...)
	dst = append(binary.BigEndian.AppendUint16(dst, uint16(len(r.at.Name))), r.at.Name...)
	dst = append(append(dst, byte(len(r.idempotency))), r.idempotency...)
	if r.idempotency != "" {
		dst = append(dst, r.fingerprint[:]...)
	}
	dst = append(append(dst, byte(len(r.entry.ContentType))), r.entry.ContentType...)
	return append(dst, r.entry.Value...)
}

// readRecord decodes a record, which shares the memory of raw.
func readRecord(raw []byte) (record, error) {
	in := decoder{rest: raw}
	if form := in.byte(); form != recordForm && !in.short {
		return record{}, fmt.Errorf("%w: form %d", errRecord, form)
	}
	r := record{outcome: outcome(in.byte())}
	r.at.Hash = in.number()
	r.time = in.number()
	r.entry.Version = entryVersion{Writer: in.number(), Number: in.number()}
	r.at.Key = in.bytes(in.length())
	r.at.Name = in.bytes(in.length())
	r.idempotency = string(in.bytes(int(in.byte())))
	if r.idempotency != "" {
		copy(r.fingerprint[:], in.bytes(fingerprintSize))
	}
	r.entry.ContentType = string(in.bytes(int(in.byte())))
	r.entry.Value = in.rest
	if in.short || !r.isValid() {
		return record{}, errRecord
	}
	return r, nil
}

func (r record) isValid() bool {
	if len(r.at.Key) == 0 || len(r.at.Key) > keyLengthMax || len(r.at.Name) == 0 || len(r.at.Name) > nameLengthMax {
		return false
	}
	switch r.outcome {
	case created, replaced:
		return len(r.entry.Value) <= valueSizeMax
	case deleted:
		return r.entry.Version == entryVersion{} && r.entry.ContentType == "" && len(r.entry.Value) == 0
	default:
		return false
	}
}

// decoder reads the fields of a record. After the end it returns zeros and sets short.
type decoder struct {
	rest  []byte
	short bool
}

func (in *decoder) bytes(count int) []byte {
	if count > len(in.rest) {
		in.short = true
		return make([]byte, count)
	}
	data := in.rest[:count:count]
	in.rest = in.rest[count:]
	return data
}

func (in *decoder) byte() byte     { return in.bytes(1)[0] }
func (in *decoder) length() int    { return int(binary.BigEndian.Uint16(in.bytes(2))) }
func (in *decoder) number() uint64 { return binary.BigEndian.Uint64(in.bytes(8)) }
