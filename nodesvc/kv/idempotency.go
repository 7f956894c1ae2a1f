package kv

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// Limits of the results that a slot keeps for writes with an Idempotency-Key.
const (
	// Limit (keys): the responses to writes with an Idempotency-Key that a slot of the key-value store keeps.
	resultsMax = 10_000
	// Limit (keys): the time for which the key-value store keeps the response to a write with an Idempotency-Key.
	resultAgeMax = 24 * time.Hour // in log time
	// expiriesMax is how many results one record may delete, so that no single write has to delete thousands.
	expiriesMax = 16
)

// fingerprint is a hash of a write. Writes with the same Idempotency-Key must have the same fingerprint.
type fingerprint [fingerprintSize]byte

const fingerprintSize = 16

// fingerprintOf returns a hash of everything on which the result of a write depends.
func fingerprintOf(r *http.Request, request write) (f fingerprint) {
	digest := sha256.New()
	add := func(part []byte) {
		digest.Write(binary.BigEndian.AppendUint64(nil, uint64(len(part))))
		digest.Write(part)
	}
	add([]byte(request.method))
	add(request.at.Name)
	add([]byte(request.entry.ContentType))
	for _, name := range []string{"If-Match", "If-None-Match"} {
		add([]byte(strings.Join(r.Header.Values(name), ",")))
	}
	add(request.entry.Value)
	copy(f[:], digest.Sum(nil))
	return f
}

// readIdempotencyKey returns the Idempotency-Key of a request, or an empty string.
func readIdempotencyKey(header http.Header) (string, *api.Problem) {
	values := header.Values(api.HeaderIdempotencyKey)
	if len(values) == 0 {
		return "", nil
	}
	invisible := func(c rune) bool { return c <= ' ' || c > '~' }
	if len(values) > 1 || values[0] == "" || len(values[0]) > idempotencyKeyLengthMax || strings.ContainsFunc(values[0], invisible) {
		return "", api.NewProblem(api.CodeInvalid, "it is not one word of 1 to %d visible ASCII characters", idempotencyKeyLengthMax).
			InField(api.HeaderIdempotencyKey)
	}
	return values[0], nil
}

// outcome is what a write does to its entry.
type outcome uint8

// Outcomes are in logs and stores: never renumber them.
const (
	created  outcome = 1
	replaced outcome = 2
	deleted  outcome = 3
)

// writeResult is what the response to a write depends on.
type writeResult struct {
	outcome outcome
	version entryVersion // of the new entry; zero for a deletion
}

// storedResult is the result of a write with an Idempotency-Key, as it is stored.
type storedResult struct {
	number      uint64 // see slotHeader.first
	fingerprint fingerprint
	writeResult
}

func (a storedResult) append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint64(append(dst, recordForm), a.number)
	dst = append(append(dst, a.fingerprint[:]...), byte(a.outcome))
	return appendVersion(dst, a.version)
}

func decodeResult(raw []byte) (a storedResult, err error) {
	if len(raw) != resultSize || raw[0] != recordForm {
		return a, errResult
	}
	a.number = binary.BigEndian.Uint64(raw[1:])
	copy(a.fingerprint[:], raw[9:])
	a.outcome = outcome(raw[9+fingerprintSize])
	a.version = readVersion(raw[10+fingerprintSize:])
	return a, nil
}

func resultKey(at entryPlace, idempotency string) []byte {
	return keyIn(partResults, at, []byte(idempotency))
}

// storeResult stores the result of a write with an Idempotency-Key.
func storeResult(batch slotstore.Batch, h *slotHeader, r record, result writeResult) {
	key := resultKey(r.at, r.idempotency)
	stored := storedResult{number: h.next, fingerprint: r.fingerprint, writeResult: result}
	h.next++
	batch.Set(key, stored.append(nil))
	batch.Set(expiryKey(stored.number), binary.BigEndian.AppendUint64(nil, h.clock), key[1:])
}

// expireResults deletes the oldest results: those older than resultAgeMax, and as many as are needed to store another one.
func (s *store) expireResults(batch slotstore.Batch, slot api.Slot, h *slotHeader) error {
	for range expiriesMax {
		if h.first == h.next {
			return nil
		}
		key := expiryKey(h.first)
		expiry, err := s.Slot(slot).Get(key)
		if err != nil {
			return err
		}
		if len(expiry) < 8 {
			return errResult
		}
		tooOld := binary.BigEndian.Uint64(expiry)+uint64(resultAgeMax.Milliseconds()) <= h.clock
		if !tooOld && h.next-h.first < resultsMax {
			return nil
		}
		if err := s.deleteResult(batch, slot, append([]byte{partResults}, expiry[8:]...), h.first); err != nil {
			return err
		}
		batch.Delete(key)
		h.first++
	}
	return nil
}

// deleteResult deletes a result, unless a newer one is stored for the same Idempotency-Key.
func (s *store) deleteResult(batch slotstore.Batch, slot api.Slot, key []byte, number uint64) error {
	if len(key) == 1 { // deleteResults has deleted it
		return nil
	}
	raw, err := s.Slot(slot).Get(key)
	if err != nil {
		return err
	}
	stored, err := decodeResult(raw)
	if err == nil && stored.number == number {
		batch.Delete(key)
	}
	return err
}

// deleteResults deletes all results of a sharding key. Their numbers stay in use until they expire.
func (s *store) deleteResults(batch slotstore.Batch, at entryPlace) error {
	from, to := rangeIn(partResults, at)
	batch.DeleteRange(from, to)
	for expiry, err := range s.Slot(at.Slot).Range([]byte{partExpiry}, []byte{partExpiry + 1}) {
		if err != nil {
			return err
		}
		if len(expiry.Value) > 8 && bytes.HasPrefix(expiry.Value[8:], from[1:]) {
			batch.Set(expiry.Key, expiry.Value[:8])
		}
	}
	return nil
}

// storedResult returns the result that is stored for an Idempotency-Key.
func (s *store) storedResult(at entryPlace, idempotency string) (stored storedResult, found bool, err error) {
	raw, err := s.Slot(at.Slot).Get(resultKey(at, idempotency))
	if errors.Is(err, slotstore.ErrAbsent) {
		return stored, false, nil
	}
	if err == nil {
		stored, err = decodeResult(raw)
	}
	return stored, err == nil, err
}
