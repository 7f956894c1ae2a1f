package slotlog

import (
	"encoding/binary"
	"errors"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/store/blob"
)

// storeLayout is the version of the layout on disk. The name of a field ends with its size in bits. Numbers are big-endian.
//
//	0 "layout"       → storeLayout
//	0 "mark"         → mark64, see Mark. It may be missing
//	0 "c" slot16     → adopted64 commit64: Meta.Commit. It counts only with the meta of that epoch, because earlier versions leave it
//	                   as it is
//	1 slot16 seq64   → record: epoch64 kind8 digest64 total64, then the service's bytes. If kind has flagPieces: pieces32, the
//	                   number of bytes that are in pieces, then those after them. If kind has flagBlob: a blob.Pointer instead
//	1 slot16 seq64 number16
//	                 → a piece of the record's bytes. A crash can leave pieces of a record that was not completed: they count
//	                   for nothing
//	2 slot16         → meta: adopted64 acked64 base64 digest64 flags8, had64 if flags has flagDamaged, the configuration if it has
//	                   flagConfig, then the history: epoch64 start64 each
//
// A configuration consists of primary8, the position of the primary in the in-sync set or 255, and count8, the size of that set.
// For each of its replicas follow the node's id and the store's, each after its length in 8 bits. The epoch is adopted64.
//
// total is how many bytes the slot's records have since the last reset, up to and including this one.
const storeLayout = "1"

// blobsLayout replaces storeLayout with the first record in a file, so that earlier versions refuse the log.
const blobsLayout = "1 with blobs"

// The first byte of a key.
const (
	ownKeys    = 0
	recordKeys = 1
	metaKeys   = 2
	endOfKeys  = 3
)

// Lengths in bytes.
const (
	recordKeySize  = 1 + 2 + 8
	recordHeadSize = 8 + 1 + 8 + 8
	piecesSize     = 4
	pieceKeySize   = recordKeySize + 2
	metaKeySize    = 1 + 2
	commitKeySize  = 2 + 2
	commitSize     = 8 + 8
	metaHeadSize   = 4*8 + 1
	epochStartSize = 8 + 8
)

// Flags in the kind of a record.
const (
	flagPieces = 0x80 // a part of it is in pieces; only earlier versions wrote those
	flagBlob   = 0x40 // it is in a file
)

// Flags of a meta.
const (
	flagHasState = 1
	flagConfig   = 2
	flagDamaged  = 4 // earlier versions refuse the log as damaged
	flagsKnown   = flagHasState | flagConfig | flagDamaged
)

var layoutKey = append([]byte{ownKeys}, "layout"...)

// errMalformed says that a key or value does not match the layout.
var errMalformed = errors.New("malformed")

func recordKey(slot api.Slot, seq ownership.Seq) []byte {
	key := make([]byte, 0, recordKeySize)
	key = binary.BigEndian.AppendUint16(append(key, recordKeys), uint16(slot))
	return binary.BigEndian.AppendUint64(key, uint64(seq))
}

func readRecordKey(key []byte) (slot api.Slot, seq ownership.Seq, err error) {
	if len(key) != recordKeySize || key[0] != recordKeys {
		return 0, 0, errMalformed
	}
	return api.Slot(binary.BigEndian.Uint16(key[1:])), ownership.Seq(binary.BigEndian.Uint64(key[3:])), nil
}

func metaKey(slot api.Slot) []byte {
	return binary.BigEndian.AppendUint16([]byte{metaKeys}, uint16(slot))
}

func commitKey(slot api.Slot) []byte {
	return binary.BigEndian.AppendUint16([]byte{ownKeys, 'c'}, uint16(slot))
}

func appendCommit(dst []byte, meta *Meta) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, uint64(meta.AdoptedEpoch)), uint64(meta.Commit))
}

func pieceKey(slot api.Slot, seq ownership.Seq, number int) []byte {
	return binary.BigEndian.AppendUint16(recordKey(slot, seq), uint16(number))
}

func isPieceKey(key []byte) bool { return len(key) == pieceKeySize && key[0] == recordKeys }

// putRecord encodes an entry into dst, which has recordHeadSize bytes more than its record.
func putRecord(dst []byte, entry *Entry, total uint64) {
	binary.BigEndian.PutUint64(dst, uint64(entry.Epoch))
	dst[8] = entry.Kind
	binary.BigEndian.PutUint64(dst[9:], entry.Digest)
	binary.BigEndian.PutUint64(dst[17:], total)
	copy(dst[recordHeadSize:], entry.Record)
}

// storedRecord is a record as it is stored.
type storedRecord struct {
	Entry           // Record has the bytes after those in pieces
	total    uint64 // bytes of the slot's records since the last reset, up to this one
	inPieces int
	pointer  blob.Pointer // unless it is zero, Record is empty
}

func (r *storedRecord) size() int { return r.inPieces + len(r.Record) + int(r.pointer.Size) }

// readRecord decodes a record, which shares the memory of value.
func readRecord(seq ownership.Seq, value []byte) (r storedRecord, err error) {
	if len(value) < recordHeadSize {
		return r, errMalformed
	}
	r = storedRecord{
		Seq:    seq,
		Epoch:  api.Epoch(binary.BigEndian.Uint64(value)),
		Kind:   value[8] &^ (flagPieces | flagBlob),
		Digest: binary.BigEndian.Uint64(value[9:]),
		Record: value[recordHeadSize:],
		total:  binary.BigEndian.Uint64(value[17:]),
	}
	if value[8]&flagBlob != 0 {
		if len(r.Record) != blob.PointerSize {
			return r, errMalformed
		}
		r.pointer, r.Record = blob.ReadPointer(r.Record), nil
	}
	if value[8]&flagPieces == 0 {
		return r, nil
	}
	if len(r.Record) < piecesSize {
		return r, errMalformed
	}
	r.inPieces, r.Record = int(binary.BigEndian.Uint32(r.Record)), r.Record[piecesSize:]
	return r, nil
}

func appendMeta(dst []byte, meta *Meta) []byte {
	dst = binary.BigEndian.AppendUint64(dst, uint64(meta.AdoptedEpoch))
	dst = binary.BigEndian.AppendUint64(dst, uint64(meta.AckedEpoch))
	dst = binary.BigEndian.AppendUint64(dst, uint64(meta.Base))
	dst = binary.BigEndian.AppendUint64(dst, meta.Digest)
	dst = append(dst, flagsOf(meta))
	if meta.IsDamaged {
		dst = binary.BigEndian.AppendUint64(dst, uint64(meta.Had))
	}
	if len(meta.Config.ISR) > 0 {
		dst = appendConfig(dst, meta.Config)
	}
	for _, start := range meta.History {
		dst = binary.BigEndian.AppendUint64(dst, uint64(start.Epoch))
		dst = binary.BigEndian.AppendUint64(dst, uint64(start.Start))
	}
	return dst
}

func flagsOf(meta *Meta) (flags byte) {
	if meta.HasState {
		flags |= flagHasState
	}
	if len(meta.Config.ISR) > 0 {
		flags |= flagConfig
	}
	if meta.IsDamaged {
		flags |= flagDamaged
	}
	return flags
}

func readMeta(value []byte) (Meta, error) {
	if len(value) < metaHeadSize || value[32]&^flagsKnown != 0 {
		return Meta{}, errMalformed
	}
	meta := Meta{
		AdoptedEpoch: api.Epoch(binary.BigEndian.Uint64(value)),
		AckedEpoch:   api.Epoch(binary.BigEndian.Uint64(value[8:])),
		Base:         ownership.Seq(binary.BigEndian.Uint64(value[16:])),
		Digest:       binary.BigEndian.Uint64(value[24:]),
		HasState:     value[32]&flagHasState != 0,
	}
	rest := value[metaHeadSize:]
	if meta.IsDamaged = value[32]&flagDamaged != 0; meta.IsDamaged {
		if len(rest) < 8 {
			return Meta{}, errMalformed
		}
		meta.Had, rest = ownership.Seq(binary.BigEndian.Uint64(rest)), rest[8:]
	}
	if value[32]&flagConfig != 0 {
		var err error
		if meta.Config, rest, err = readConfig(meta.AdoptedEpoch, rest); err != nil {
			return Meta{}, err
		}
	}
	if len(rest)%epochStartSize != 0 {
		return Meta{}, errMalformed
	}
	for ; len(rest) > 0; rest = rest[epochStartSize:] {
		meta.History = append(meta.History, ownership.EpochStart{
			Epoch: api.Epoch(binary.BigEndian.Uint64(rest)),
			Start: ownership.Seq(binary.BigEndian.Uint64(rest[8:])),
		})
	}
	return meta, nil
}
