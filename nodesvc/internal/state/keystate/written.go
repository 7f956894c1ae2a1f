package keystate

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"io/fs"
	"iter"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// The time of a key's last write is a value, its stamp:
//
//	stampPrefix | key → milliseconds since 1970 u64
//
// A write renews the stamp only if it is older than stampInterval. So the last write is never more than that after the stamp; the primary
// has the exact time in memory. A key that an earlier version has written may have no stamp.
const (
	stampPrefix   = modePrefix + "\x00"
	stampInterval = time.Minute
)

// stampKey returns the key of a stamp. The end of a long key is replaced by a hash.
func stampKey(key []byte) []byte {
	const room = api.KeyLengthMax - len(stampPrefix)
	if len(key) < room {
		return append([]byte(stampPrefix), key...)
	}
	sum := sha256.Sum256(key)
	return hex.AppendEncode(append([]byte(stampPrefix), key[:room-2*len(sum)]...), sum[:])
}

// IsStampKey reports whether the value of a key is the time of another key's last write.
func IsStampKey(key []byte) bool { return bytes.HasPrefix(key, []byte(stampPrefix)) }

// Stamped yields the records of a change of a key, and with them the one that renews or deletes its stamp, if that is due. The key is
// locked. The stamp comes just before the record that takes effect: it costs no round trip, and no write is applied without it.
//
// In place of a record that would be stale it yields ErrStale, so that no log has such a record: see OpenScratch.
func (s *Store) Stamped(slot api.Slot, key []byte, records iter.Seq2[[]byte, error]) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		isStamped, stale := false, staleCheck{stored: s.Slot(slot)}
		for raw, err := range records {
			if err == nil {
				err = stale.check(raw)
			}
			if err != nil || isStamped || !TakesEffect(raw) {
				if !yield(raw, err) {
					return
				}
				continue
			}
			isStamped = true
			write, record, err := stampFor(s.Slot(slot), key, raw)
			if err != nil {
				yield(nil, err)
				return
			}
			if record != nil && !yield(record, nil) || !yield(raw, nil) {
				return
			}
			s.stamps.remember(key, write)
		}
	}
}

// Unstamped is Stamped for records that are no write of their key, so that the time of its last write stays.
func (s *Store) Unstamped(slot api.Slot, records iter.Seq2[[]byte, error]) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		stale := staleCheck{stored: s.Slot(slot)}
		for raw, err := range records {
			if err == nil {
				err = stale.check(raw)
			}
			if !yield(raw, err) {
				return
			}
		}
	}
}

// TakesEffect reports whether a record changes what can be read of a key's state.
func TakesEffect(raw []byte) bool {
	switch recordKind(raw[1]) {
	case changePart, imageStaged:
		return false
	case valueSet, valueAppended, valueDeleted:
		return reservedPrefix(raw[4:][:binary.BigEndian.Uint16(raw[2:])]) == ""
	default:
		return true
	}
}

// stampFor returns the times of a key after a record, and the record for its stamp, or nil if that stays.
func stampFor(slot slotstore.Reader, key, raw []byte) (write laterWrite, record []byte, err error) {
	stamp, err := stampIn(slot, key)
	if err != nil {
		return write, nil, err
	}
	now := time.Now().UnixMilli()
	switch isGone, err := leavesNothing(slot, raw); {
	case err != nil, isGone && stamp == 0:
		return write, nil, err
	case isGone:
		return write, ValueRecord(stampKey(key), nil), nil
	case stamp <= now && now < stamp+stampInterval.Milliseconds():
		return laterWrite{stamp: stamp, at: now}, nil, nil
	default:
		return write, ValueRecord(stampKey(key), binary.BigEndian.AppendUint64(nil, uint64(now))), nil
	}
}

// leavesNothing reports whether a record deletes the last state of its key.
func leavesNothing(slot slotstore.Reader, raw []byte) (bool, error) {
	if kind := recordKind(raw[1]); kind != valueDeleted && kind != databaseDeleted && kind != filesCommitted && kind != keyReplaced {
		return false, nil
	}
	r, err := readRecord(raw)
	if err != nil || r.kind == keyReplaced {
		return r.manifest.isEmpty(), err
	}
	if r.kind == filesCommitted && !r.deletesDirectory() {
		return false, nil
	}
	if _, err := valueIn(slot, r.key); r.kind != valueDeleted && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	isLeft := false
	err = eachDatabase(slot, r.key, func(name Name, d database) error {
		goes := r.kind == databaseDeleted && name.File == string(r.file) || r.kind == filesCommitted && name.IsInDirectory()
		isLeft = isLeft || d.version > 0 && !goes
		return nil
	})
	return !isLeft, err
}

// stampIn returns the stamp of a key, or 0.
func stampIn(slot slotstore.Reader, key []byte) (stamp int64, err error) {
	err = slot.Read(valueKey(stampKey(key)), func(stored []byte) error {
		stamp = readStamp(stored)
		return nil
	})
	if errors.Is(err, slotstore.ErrAbsent) {
		return 0, nil
	}
	return stamp, err
}

// readStamp reads a value that has one part of 8 bytes. For any other it returns 0.
func readStamp(stored []byte) int64 {
	if len(stored) != 1+8 || stored[0] != 8<<1 {
		return 0
	}
	return int64(readNumber(stored[1:]))
}
