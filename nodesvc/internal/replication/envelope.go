package replication

import (
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

// While the cluster has an archive, each record is wrapped in an envelope, of kind recordEnveloped. Numbers are big-endian:
//
//	kind of the inner record u8 | flags u8 | microseconds since 1970 u64 | length u16 | key | count u8 | for each: length u8 | request
//
// The inner record follows. The largest envelope has 65 KiB, for which a frame has room beside RecordSizeMax.
const (
	envelopeTimeAt = 2
	envelopeKeyAt  = envelopeTimeAt + 8 + 2

	flagContinues uint8 = 1 << 0
	flagDeletes   uint8 = 1 << 1
)

// Limits of Origin.Requests. An envelope leaves out what exceeds them.
const (
	RequestsMax      = 255
	RequestLengthMax = 255 // bytes
)

var errEnvelope = fmt.Errorf("%w: the record has a malformed envelope", ErrBroken)

// Origin says what has caused a record.
type Origin struct {
	Requests  []string // the ids of the requests whose writes it may have
	Continues bool     // it belongs to the same change as the key's record before it
	Deletes   bool     // the change deletes the key
}

// envelope is a record with what its envelope says. It shares the memory of the entry.
type envelope struct {
	kind, flags uint8
	micros      uint64 // 0: the record has no envelope
	key         []byte
	requests    []byte // encoded, after their count
	record      []byte
}

// wrap returns a record in its envelope, which still lacks the time.
func wrap(kind uint8, key []byte, origin Origin, record []byte) []byte {
	if len(key) > api.KeyLengthMax {
		key = nil
	}
	flags, requests := uint8(0), origin.Requests[:min(len(origin.Requests), RequestsMax)]
	if origin.Continues {
		flags |= flagContinues
	}
	if origin.Deletes {
		flags |= flagDeletes
	}
	size := envelopeKeyAt + len(key) + 1 + len(record)
	for _, request := range requests {
		size += 1 + len(request)
	}
	wrapped := make([]byte, envelopeKeyAt, size)
	wrapped[0], wrapped[1] = kind, flags
	binary.BigEndian.PutUint16(wrapped[envelopeKeyAt-2:], uint16(len(key)))
	wrapped = append(append(wrapped, key...), 0)
	for _, request := range requests {
		if len(request) <= RequestLengthMax {
			wrapped[envelopeKeyAt+len(key)]++
			wrapped = append(append(wrapped, uint8(len(request))), request...)
		}
	}
	return append(wrapped, record...)
}

// stamp sets the time of an envelope.
func stamp(wrapped []byte, now time.Time) {
	binary.BigEndian.PutUint64(wrapped[envelopeTimeAt:], uint64(max(1, now.UnixMicro())))
}

// unwrap reads the envelope of a record, if it has one.
func unwrap(entry slotlog.Entry) (envelope, error) {
	raw := entry.Record
	if entry.Kind != recordEnveloped {
		return envelope{kind: entry.Kind, record: raw}, nil
	}
	if len(raw) < envelopeKeyAt || raw[0] >= recordEnveloped {
		return envelope{}, errEnvelope
	}
	countAt := envelopeKeyAt + int(binary.BigEndian.Uint16(raw[envelopeKeyAt-2:]))
	if countAt >= len(raw) {
		return envelope{}, errEnvelope
	}
	end := countAt + 1
	for range raw[countAt] {
		if end >= len(raw) || end+1+int(raw[end]) > len(raw) {
			return envelope{}, errEnvelope
		}
		end += 1 + int(raw[end])
	}
	return envelope{
		kind: raw[0], flags: raw[1], micros: binary.BigEndian.Uint64(raw[envelopeTimeAt:]),
		key: raw[envelopeKeyAt:countAt:countAt], requests: raw[countAt+1 : end], record: raw[end:],
	}, nil
}

func (e envelope) origin() Origin {
	origin := Origin{Continues: e.flags&flagContinues != 0, Deletes: e.flags&flagDeletes != 0}
	for rest := e.requests; len(rest) > 0; rest = rest[1+int(rest[0]):] {
		origin.Requests = append(origin.Requests, string(rest[1:1+int(rest[0])]))
	}
	return origin
}

// change is a record that is about to be appended.
type change struct {
	kind      uint8
	key       []byte // of a record of the service
	record    []byte
	continues bool // it is not the first record of its UpdateParts
}

// enclose returns a record as the log gets it.
func (a *Archiving) enclose(ctx context.Context, slot api.Slot, c change) (kind uint8, record []byte, err error) {
	if a.mode.Load() != archiveOn {
		return c.kind, c.record, nil
	}
	origin, hasOrigin := Origin{Continues: c.continues}, c.kind == recordService && !c.continues
	if c.kind == recordAlarms {
		c.key, hasOrigin = a.config.KeyOfAlarms(c.record)
	}
	if hasOrigin {
		if origin, err = a.config.Origin(ctx, slot, c.key); err != nil {
			return 0, nil, err
		}
	}
	return recordEnveloped, wrap(c.kind, c.key, origin, c.record), nil
}
