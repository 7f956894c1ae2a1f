package keystate

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/stead-io/stead/api"
)

// A record is one change in the log. Numbers are big-endian. A node that cannot decode a record, because another version wrote it,
// stops: if it skipped the record, its state would differ from that of the other replicas.
//
//	form u8 | kind u8 | length u16 | key | …
//	valueSet         … a part, see value.go
//	valueDeleted     …
//	databaseChanged  … length u16 | file | base u64 | page size u32 | page count u32 | patches
//	changePart       … length u16 | file | base u64 | page size u32 | page count u32 | part u32, from 0 | patches
//	changeComplete   … length u16 | file | base u64 | number of parts u32
//	databaseDeleted  … length u16 | file | base u64
//	valueAppended    … a part, see value.go
//	filesCommitted   … for the value if it is set, each file, and last the index: length u32 | kind u8 | what follows the key in a record of that kind
//	imageStaged      … part u32, from 0 | files u32 | a block, see image.go. Without files and a block, it deletes what is staged
//	keyReplaced      … number of parts u32 | a manifest, see image.go
//
// base is the version of the database for which the record was made, 0 if there was none. The page count is that of the whole
// database after the change. The parts of a change take effect with changeComplete.
type record struct {
	raw   []byte // all of it, if it was decoded and is not a part of another
	kind  recordKind
	key   []byte
	value []byte // a part of a value

	file      []byte
	base      uint64
	pageSize  int
	pageCount uint32
	part      uint32 // or the number of parts
	patches   patches

	files []record // that change together

	manifest manifest
}

type recordKind uint8

// Kinds are in logs: never renumber them.
const (
	valueSet        recordKind = 1
	valueDeleted    recordKind = 2
	databaseChanged recordKind = 3
	changePart      recordKind = 4
	changeComplete  recordKind = 5
	databaseDeleted recordKind = 6
	valueAppended   recordKind = 7
	filesCommitted  recordKind = 8
	imageStaged     recordKind = 9
	keyReplaced     recordKind = 10
)

const recordForm byte = 0x01

var errRecord = errors.New("malformed record, or one of another version")

func appendRecordHead(dst []byte, kind recordKind, key []byte) []byte {
	dst = binary.BigEndian.AppendUint16(append(dst, recordForm, byte(kind)), uint16(len(key)))
	return append(dst, key...)
}

// append encodes a record about a database.
func (r record) append(dst []byte) []byte {
	dst = appendRecordHead(dst, r.kind, r.key)
	dst = append(binary.BigEndian.AppendUint16(dst, uint16(len(r.file))), r.file...)
	dst = binary.BigEndian.AppendUint64(dst, r.base)
	if r.kind == databaseChanged || r.kind == changePart {
		dst = binary.BigEndian.AppendUint32(dst, uint32(r.pageSize))
		dst = binary.BigEndian.AppendUint32(dst, r.pageCount)
	}
	if r.kind == changePart || r.kind == changeComplete {
		dst = binary.BigEndian.AppendUint32(dst, r.part)
	}
	return append(dst, r.patches...)
}

// readRecord decodes a record, which shares the memory of raw.
func readRecord(raw []byte) (record, error) {
	in := decoder{rest: raw}
	if form := in.byte(); form != recordForm && !in.short {
		return record{}, fmt.Errorf("%w: form %d", errRecord, form)
	}
	r := record{raw: raw, kind: recordKind(in.byte())}
	r.key = in.bytes(in.length())
	switch r.kind {
	case valueSet, valueAppended:
		r.value, in.rest = in.rest, nil
	case valueDeleted:
	case databaseChanged, changePart, changeComplete, databaseDeleted:
		r.readDatabase(&in)
	case filesCommitted:
		if !r.readFiles(&in) {
			return record{}, errRecord
		}
	case imageStaged:
		r.part, r.pageCount = in.number(), in.number()
		r.patches, in.rest = in.rest, nil
	case keyReplaced:
		var ok bool
		r.part = in.number()
		if r.manifest, ok = readManifest(&in); !ok {
			return record{}, errRecord
		}
	default:
		return record{}, fmt.Errorf("%w: kind %d", errRecord, r.kind)
	}
	if in.short || len(in.rest) > 0 || !r.isValid() {
		return record{}, errRecord
	}
	return r, nil
}

func (r *record) readDatabase(in *decoder) {
	r.file = in.bytes(in.length())
	r.base = binary.BigEndian.Uint64(in.bytes(8))
	if r.kind == databaseChanged || r.kind == changePart {
		r.pageSize, r.pageCount = int(in.number()), in.number()
	}
	if r.kind == changePart || r.kind == changeComplete {
		r.part = in.number()
	}
	if r.kind == databaseChanged || r.kind == changePart {
		r.patches, in.rest = in.rest, nil
	}
}

func (r *record) readFiles(in *decoder) (ok bool) {
	for len(in.rest) > 0 {
		length := in.number()
		if uint64(length) > uint64(len(in.rest)) {
			return false
		}
		one := decoder{rest: in.bytes(int(length))}
		file := record{kind: recordKind(one.byte()), key: r.key}
		if file.kind == valueSet && r.value == nil && len(r.files) == 0 && isPart(one.rest) {
			r.value = one.rest
			continue
		}
		file.readDatabase(&one)
		isLast := file.kind == databaseChanged || file.kind == changeComplete || file.kind == databaseDeleted
		if !isLast || one.short || len(one.rest) > 0 || !file.isValid() {
			return false
		}
		r.files = append(r.files, file)
	}
	return len(r.files) > 0
}

func (r *record) isValid() bool {
	if len(r.key) == 0 || len(r.key) > api.KeyLengthMax || len(r.file) > FileLengthMax {
		return false
	}
	if r.kind == valueSet || r.kind == valueAppended {
		return isPart(r.value)
	}
	hasPages := r.kind == databaseChanged || r.kind == changePart
	return !hasPages || isPageSize(r.pageSize) && r.pageCount > 0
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
func (in *decoder) number() uint32 { return binary.BigEndian.Uint32(in.bytes(4)) }
