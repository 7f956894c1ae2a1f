package dbfile

import (
	"encoding/binary"
	"fmt"
)

// Parts of the first page of a database.
const (
	headerSize      = 100
	magic           = "SQLite format 3\x00"
	formatAt        = 18 // two bytes: what writers and readers have to know
	reservedAt      = 20 // bytes at the end of each page that are an extension's
	fractionsAt     = 21
	counterAt       = 24 // raised by each commit in rollback mode
	pageCountAt     = 28
	freeListAt      = 32
	freeCountAt     = 36
	schemaAt        = 40
	largestRootAt   = 52 // 0 without auto_vacuum
	counterOfSizeAt = 92 // the counter when the size at byte 28 was written
)

const (
	formatJournal = 1
	formatWAL     = 2
)

// fractions say how much of a page a cell may take. They are fixed.
var fractions = [3]byte{64, 32, 32}

// header is what the first page says about a database.
type header struct {
	pageSize int
	wal      bool
	counter  uint32
	schema   uint32 // version of the schema: connections read the schema again when it changes
}

func parseHeader(page []byte) (header, error) {
	if len(page) < headerSize || string(page[:len(magic)]) != magic {
		return header{}, ErrEncrypted
	}
	size := int(binary.BigEndian.Uint16(page[16:]))
	if size == 1 {
		size = 65536
	}
	if !validPageSize(size) {
		return header{}, fmt.Errorf("%w: its pages have %d bytes", ErrDamaged, size)
	}
	return header{
		pageSize: size,
		wal:      page[formatAt+1] == formatWAL,
		counter:  binary.BigEndian.Uint32(page[counterAt:]),
		schema:   binary.BigEndian.Uint32(page[schemaAt:]),
	}, nil
}

// declaredPages returns how many pages the header says that the database has, or 0 if a very old SQLite has written it last.
func declaredPages(page []byte) uint32 {
	if [4]byte(page[counterAt:]) != [4]byte(page[counterOfSizeAt:]) {
		return 0
	}
	return binary.BigEndian.Uint32(page[pageCountAt:])
}

// errChecksumVFS: a File changes headers and copies pages from the log, and that VFS would take both for damage.
var errChecksumVFS = fmt.Errorf("%w: its pages end in checksums; open it without the checksum VFS (cksumvfs)", ErrUnsupported)

// hasChecksum reports whether SQLite's checksum VFS has written a first page.
func hasChecksum(page []byte) bool {
	end := len(page) - 8
	return page[reservedAt] == 8 &&
		checksum(false, [2]uint32{}, page[:end]) == [2]uint32{binary.LittleEndian.Uint32(page[end:]), binary.LittleEndian.Uint32(page[end+4:])}
}

func validPageSize(size int) bool { return size >= 512 && size <= 65536 && size&(size-1) == 0 }

func setFormat(page []byte, format byte) { page[formatAt], page[formatAt+1] = format, format }

// setCounter sets the change counter. The number of pages in the header stays as valid or invalid as it was.
func setCounter(page []byte, counter uint32) {
	ofSize := counter
	if declaredPages(page) == 0 {
		ofSize--
	}
	binary.BigEndian.PutUint32(page[counterAt:], counter)
	binary.BigEndian.PutUint32(page[counterOfSizeAt:], ofSize)
}

func setSchema(page []byte, schema uint32) { binary.BigEndian.PutUint32(page[schemaAt:], schema) }

// HeaderSize is the size of the header at the beginning of a database, in bytes.
const HeaderSize = headerSize

// PageSizeOf returns the size of a page, from the header of a database. The error wraps ErrDamaged if there is none.
func PageSizeOf(head []byte) (int, error) {
	h, err := parseHeader(head)
	return h.pageSize, err
}

// FreeBytesOf returns the size of the free pages, from the header of a file of size bytes. It is 0 unless the file is a database that can
// have so many.
func FreeBytesOf(head []byte, size int64) int64 {
	h, err := parseHeader(head)
	if err != nil {
		return 0
	}
	if free := int64(binary.BigEndian.Uint32(head[freeCountAt:])) * int64(h.pageSize); free < size {
		return free
	}
	return 0
}

// SetLogMode marks a database as one with a write-ahead log, or as one without, in its first page.
func SetLogMode(page []byte, log bool) {
	if log {
		setFormat(page, formatWAL)
	} else {
		setFormat(page, formatJournal)
	}
}

// Empty returns a database without tables.
func Empty(pageSize int) Content { return empty(pageSize) }

// empty is a database without tables, with pages of that size.
type empty int

func (e empty) PageSize() int   { return int(e) }
func (empty) PageCount() uint32 { return 1 }

// ReadPage returns the page as SQLite writes it.
func (e empty) ReadPage(_ uint32, page []byte) error {
	clear(page)
	copy(page, magic)
	binary.BigEndian.PutUint16(page[16:], uint16(e)|uint16(e>>16))
	setFormat(page, formatJournal)
	copy(page[fractionsAt:], fractions[:])
	binary.BigEndian.PutUint32(page[pageCountAt:], 1)
	page[headerSize] = tableLeaf
	binary.BigEndian.PutUint16(page[headerSize+5:], uint16(e)) // where its content begins
	return nil
}
