package slotstore

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

// The layout of the store. Numbers are big-endian.
//
//	of the store 0x00 | name
//	  deletions  "deleted" | slot u16 → time i64, in milliseconds since 1970, negated if it may wait; see Deletion
//	of a slot    0x02 | slot u16 | …
//	  header     0x00        → form u8 | flags u8 | applied u64 | the local part | the user's part
//	  files      0x00 | name → bytes of values u32 | length u32 | first key | last key; see blobs.go
//	  values     the user's key → the user's value, or a pointer to it
//	  ends       nothing, and 0xff → nothing; Purge leaves them
//
// All records of a slot are one range of keys, because the slot comes first.
const (
	storeRecords byte = 0x00
	slotRecords  byte = 0x02 // 0x01: values of the first layout of nodesvc/kv

	deletionName = "deleted"

	partHeader byte = 0x00
	partEnd    byte = 0xff

	headerForm     byte = 0x01
	headerSize          = 1 + 1 + 8 // without the local and the user's part
	slotPrefixSize      = 1 + 2
)

var (
	errHeader = errors.New("malformed header of a slot")

	layoutKey = append([]byte{storeRecords}, "layout"...)
	probeKey  = append([]byte{storeRecords}, "probe"...)
)

// appendKey appends the database's key for a user's key.
func appendKey(dst []byte, slot api.Slot, key []byte) []byte {
	dst = binary.BigEndian.AppendUint16(append(dst, slotRecords), uint16(slot))
	return append(dst, key...)
}

func keyOf(slot api.Slot, key []byte) []byte {
	return appendKey(make([]byte, 0, slotPrefixSize+len(key)), slot, key)
}

func headerKey(slot api.Slot) []byte { return keyOf(slot, []byte{partHeader}) }

// slotRange returns the range of a slot's keys: from from up to, not including, to.
func slotRange(slot api.Slot) (from, to []byte) { return headerKey(slot), keyOf(slot, []byte{partEnd}) }

// slotHeader is stored with each slot that has records.
type slotHeader struct {
	restoring bool          // a state is being restored: after a crash it is incomplete
	applied   ownership.Seq // last record applied; not part of the state
	local     []byte        // Batch.Local; not part of the state
	user      []byte        // the user's part
}

const flagRestoring = 0x01

func (h slotHeader) append(dst []byte) []byte {
	var flags byte
	if h.restoring {
		flags = flagRestoring
	}
	dst = binary.BigEndian.AppendUint64(append(dst, headerForm, flags), uint64(h.applied))
	return append(append(dst, h.local...), h.user...)
}

// readHeader decodes a header, which shares the memory of raw.
func (f Format) readHeader(raw []byte) (slotHeader, error) {
	userAt := headerSize + f.LocalSize
	if len(raw) != userAt+f.HeaderSize || raw[0] != headerForm || raw[1]&^flagRestoring != 0 || !f.Valid(nil, raw[userAt:]) {
		return slotHeader{}, errHeader
	}
	return slotHeader{
		restoring: raw[1] == flagRestoring, applied: ownership.Seq(binary.BigEndian.Uint64(raw[2:])),
		local: raw[headerSize:userAt:userAt], user: raw[userAt:],
	}, nil
}

func (f Format) emptyHeader() slotHeader {
	return slotHeader{local: make([]byte, f.LocalSize), user: make([]byte, f.HeaderSize)}
}

// header returns the header of a slot. If the slot is empty, the numbers are 0.
func (s *pebbleStore) header(slot api.Slot) (h slotHeader, err error) {
	h, found, err := s.storedHeader(slot)
	if err == nil && !found {
		h = s.format.emptyHeader()
	}
	return h, err
}

// storedHeader returns the header of a slot; found is false if the slot is empty.
func (s *pebbleStore) storedHeader(slot api.Slot) (h slotHeader, found bool, err error) {
	raw, err := s.Slot(slot).Get([]byte{partHeader})
	if errors.Is(err, ErrAbsent) {
		return h, false, nil
	}
	if err != nil {
		return h, false, err
	}
	if h, err = s.format.readHeader(raw); err != nil {
		return h, false, s.db.failRead(err)
	}
	return h, true, nil
}

// Header is what a store has of a slot besides its values.
type Header struct {
	Applied     ownership.Seq // last record applied
	Local, User []byte        // Batch.Local and Batch.Header
}

func (s *pebbleStore) Header(slot api.Slot) (header Header, found bool, err error) {
	defer s.db.recoverPanic(&err)
	h, found, err := s.storedHeader(slot)
	return Header{h.applied, h.local, h.user}, found, err
}

func (s *pebbleStore) Headers() (headers map[api.Slot]Header, err error) {
	defer s.db.recoverPanic(&err)
	headers = make(map[api.Slot]Header)
	err = s.eachHeader(func(slot api.Slot, h slotHeader) {
		headers[slot] = Header{h.applied, bytes.Clone(h.local), bytes.Clone(h.user)}
	})
	return headers, err
}
