package dbformat

import (
	"encoding/binary"
	"fmt"
	"io"
	"os"
)

// Parts of the first page of a database.
const (
	HeaderSize      = 100
	Magic           = "SQLite format 3\x00"
	FormatAt        = 18 // two bytes: what writers and readers have to know
	ReservedAt      = 20 // bytes at the end of each page that are an extension's
	FractionsAt     = 21
	CounterAt       = 24 // raised by each commit in rollback mode
	PageCountAt     = 28
	FreeListAt      = 32
	FreeCountAt     = 36
	SchemaAt        = 40
	LargestRootAt   = 52 // 0 without auto_vacuum
	CounterOfSizeAt = 92 // the counter when the size at byte 28 was written
)

// The values of the bytes at FormatAt.
const (
	FormatJournal = 1
	FormatWAL     = 2
)

// Fractions say how much of a page a cell may take. They are fixed.
var Fractions = [3]byte{64, 32, 32}

// Header is what the first page says about a database.
type Header struct {
	PageSize int
	WAL      bool
	Counter  uint32
	Schema   uint32 // version of the schema: connections read the schema again when it changes
}

// ParseHeader reads the header at the beginning of a first page. The error wraps ErrDamaged if there is none.
func ParseHeader(page []byte) (Header, error) {
	if len(page) < HeaderSize || string(page[:len(Magic)]) != Magic {
		return Header{}, ErrEncrypted
	}
	size := int(binary.BigEndian.Uint16(page[16:]))
	if size == 1 {
		size = 65536
	}
	if !ValidPageSize(size) {
		return Header{}, fmt.Errorf("%w: its pages have %d bytes", ErrDamaged, size)
	}
	return Header{
		PageSize: size,
		WAL:      page[FormatAt+1] == FormatWAL,
		Counter:  binary.BigEndian.Uint32(page[CounterAt:]),
		Schema:   binary.BigEndian.Uint32(page[SchemaAt:]),
	}, nil
}

// ReadHeader is ParseHeader for a database's file.
func ReadHeader(db *os.File) (Header, error) {
	var page [HeaderSize]byte
	if _, err := db.ReadAt(page[:], 0); err != nil && err != io.EOF {
		return Header{}, err
	}
	return ParseHeader(page[:])
}

// DeclaredPages returns how many pages the header says that the database has, or 0 if a very old SQLite has written it last.
func DeclaredPages(page []byte) uint32 {
	if [4]byte(page[CounterAt:]) != [4]byte(page[CounterOfSizeAt:]) {
		return 0
	}
	return binary.BigEndian.Uint32(page[PageCountAt:])
}

// ValidPageSize reports whether pages can have a size, in bytes.
func ValidPageSize(size int) bool { return size >= 512 && size <= 65536 && size&(size-1) == 0 }

// SetFormat sets both bytes at FormatAt.
func SetFormat(page []byte, format byte) { page[FormatAt], page[FormatAt+1] = format, format }

// SetCounter sets the change counter. The number of pages in the header stays as valid or invalid as it was.
func SetCounter(page []byte, counter uint32) {
	ofSize := counter
	if DeclaredPages(page) == 0 {
		ofSize--
	}
	binary.BigEndian.PutUint32(page[CounterAt:], counter)
	binary.BigEndian.PutUint32(page[CounterOfSizeAt:], ofSize)
}

// SetSchema sets the version of the schema.
func SetSchema(page []byte, schema uint32) { binary.BigEndian.PutUint32(page[SchemaAt:], schema) }

// PageSizeOf returns the size of a page, from the header of a database. The error wraps ErrDamaged if there is none.
func PageSizeOf(head []byte) (int, error) {
	h, err := ParseHeader(head)
	return h.PageSize, err
}

// FreeBytesOf returns the size of the free pages, from the header of a file of size bytes. It is 0 unless the file is a database that can
// have so many.
func FreeBytesOf(head []byte, size int64) int64 {
	h, err := ParseHeader(head)
	if err != nil {
		return 0
	}
	if free := int64(binary.BigEndian.Uint32(head[FreeCountAt:])) * int64(h.PageSize); free < size {
		return free
	}
	return 0
}

// SetLogMode marks a database as one with a write-ahead log, or as one without, in its first page.
func SetLogMode(page []byte, log bool) {
	if log {
		SetFormat(page, FormatWAL)
	} else {
		SetFormat(page, FormatJournal)
	}
}

// LockPage returns the page that has the bytes of the locks. SQLite never uses it.
func LockPage(pageSize int) uint32 { return uint32(0x40000000/pageSize) + 1 }
