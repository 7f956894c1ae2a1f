package keystate

import (
	"encoding/binary"
	"errors"
	"math/bits"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// The layout of a slot in the store. Numbers are big-endian. Another layout needs another version in format.
//
//	header         changes u64: how many changes of databases there have been
//	databases 0x01 | length u16 | key | file
//	               → version u64 | content | parts u32 | moving u8 | content of the staged change
//	values    0x02 | key                       → value, see value.go
//	pages     0x03 | id u64 | number u32       → page | patches in their order. One that is missing has only zeros
//
// A content is an id u64 | page size u32 | page count u32. Ids and versions are numbers of changes, so no two are equal.
const (
	partDatabases byte = 0x01
	partValues    byte = 0x02
	partPages     byte = 0x03

	contentSize  = 8 + 4 + 4
	databaseSize = 8 + contentSize + 4 + 1 + contentSize
	pageKeySize  = 1 + 8 + 4
)

// Limits, in bytes.
const (
	FileLengthMax = 1024
	ValueSizeMax  = 16 << 20
	PageSizeMin   = 512
	PageSizeMax   = 64 << 10
)

var format = slotstore.Format{
	Layout:     "keystate 2",
	Snapshot:   "stead-keystate\x01",
	HeaderSize: 8,
	KeyMax:     1 + 2 + api.KeyLengthMax + FileLengthMax,
	ValueMax:   valueStoredMax,
	Valid:      isValid,
	Owner:      ownerOf,
}

// ownerOf returns the id of a page's content, so that a file of package blob has pages of one file of one key.
func ownerOf(key []byte) []byte {
	if len(key) != pageKeySize || key[0] != partPages {
		return nil
	}
	return key[:pageKeySize-4]
}

var errDatabase = errors.New("malformed description of a database")

// isValid reports whether a slot may have a value.
func isValid(key, value []byte) bool {
	if len(key) == 0 {
		return true
	}
	switch key[0] {
	case partDatabases:
		name, ok := readDatabaseKey(key)
		_, err := readDatabase(value)
		return ok && len(name.Key) > 0 && len(name.Key) <= api.KeyLengthMax && len(name.File) <= FileLengthMax && err == nil
	case partValues:
		_, err := storedSize(value)
		return len(key) > 1 && len(key) <= 1+api.KeyLengthMax && err == nil
	case partPages:
		return len(key) == pageKeySize && len(value) >= PageSizeMin && len(value) <= 2*PageSizeMax
	default:
		return false
	}
}

func isPageSize(size int) bool {
	return size >= PageSizeMin && size <= PageSizeMax && bits.OnesCount(uint(size)) == 1
}

// keyPrefix returns the part that the databases of a sharding key have in common.
func keyPrefix(key []byte) []byte {
	prefix := append(make([]byte, 0, 3+len(key)+32), partDatabases)
	return append(binary.BigEndian.AppendUint16(prefix, uint16(len(key))), key...)
}

func databaseKey(name Name) []byte { return append(keyPrefix(name.Key), name.File...) }

// readDatabaseKey returns a name without the slot.
func readDatabaseKey(raw []byte) (name Name, ok bool) {
	if len(raw) < 3 || len(raw) < 3+int(binary.BigEndian.Uint16(raw[1:])) {
		return Name{}, false
	}
	end := 3 + int(binary.BigEndian.Uint16(raw[1:]))
	return Name{Key: raw[3:end:end], File: string(raw[end:])}, true
}

func valueKey(key []byte) []byte { return append([]byte{partValues}, key...) }

func pageKey(id uint64, number uint32) []byte {
	key := binary.BigEndian.AppendUint64(append(make([]byte, 0, pageKeySize), partPages), id)
	return binary.BigEndian.AppendUint32(key, number)
}

// database is what is stored about a database, besides its pages.
type database struct {
	version uint64 // number of the change that made this state; 0: there is no database
	content content
	staged  staged // of a large change, of which some records have been applied
}

// content says which pages a database has. The pages are stored under id.
type content struct {
	id        uint64 // 0: there are no pages
	pageSize  int
	pageCount uint32
}

type staged struct {
	content
	parts  uint32 // how many have been applied
	moving bool   // the change has taken effect, but some pages may still be only here
}

func (c content) append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint64(dst, c.id)
	dst = binary.BigEndian.AppendUint32(dst, uint32(c.pageSize))
	return binary.BigEndian.AppendUint32(dst, c.pageCount)
}

func readContent(raw []byte) content {
	return content{
		id:       binary.BigEndian.Uint64(raw),
		pageSize: int(binary.BigEndian.Uint32(raw[8:])), pageCount: binary.BigEndian.Uint32(raw[12:]),
	}
}

// isValid reports whether there are no pages, or some of a possible size.
func (c content) isValid() bool {
	return c == content{} || c.id > 0 && isPageSize(c.pageSize) && c.pageCount > 0
}

func (d database) append(dst []byte) []byte {
	dst = d.content.append(binary.BigEndian.AppendUint64(dst, d.version))
	dst = binary.BigEndian.AppendUint32(dst, d.staged.parts)
	if d.staged.moving {
		dst = append(dst, 1)
	} else {
		dst = append(dst, 0)
	}
	return d.staged.content.append(dst)
}

func readDatabase(raw []byte) (database, error) {
	if len(raw) != databaseSize || raw[databaseSize-contentSize-1] > 1 {
		return database{}, errDatabase
	}
	d := database{version: binary.BigEndian.Uint64(raw), content: readContent(raw[8:])}
	rest := raw[8+contentSize:]
	d.staged = staged{parts: binary.BigEndian.Uint32(rest), moving: rest[4] == 1, content: readContent(rest[5:])}
	exists, isStaged := d.version > 0, d.staged.parts > 0
	if !d.content.isValid() || !d.staged.isValid() || exists != (d.content.id > 0) || isStaged != (d.staged.id > 0) || d.staged.moving && !isStaged {
		return database{}, errDatabase
	}
	return d, nil
}
