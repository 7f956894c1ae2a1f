package btree

import (
	"encoding/binary"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
)

// Empty returns a database without tables.
func Empty(pageSize int) dbformat.Content { return empty(pageSize) }

// empty is a database without tables, with pages of that size.
type empty int

func (e empty) PageSize() int   { return int(e) }
func (empty) PageCount() uint32 { return 1 }

// ReadPage returns the page as SQLite writes it.
func (e empty) ReadPage(_ uint32, page []byte) error {
	clear(page)
	copy(page, dbformat.Magic)
	binary.BigEndian.PutUint16(page[16:], uint16(e)|uint16(e>>16))
	dbformat.SetFormat(page, dbformat.FormatJournal)
	copy(page[dbformat.FractionsAt:], dbformat.Fractions[:])
	binary.BigEndian.PutUint32(page[dbformat.PageCountAt:], 1)
	page[dbformat.HeaderSize] = tableLeaf
	binary.BigEndian.PutUint16(page[dbformat.HeaderSize+5:], uint16(e)) // where its content begins
	return nil
}
