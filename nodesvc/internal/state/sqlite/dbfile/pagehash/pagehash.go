// Package pagehash hashes the pages of a SQLite database, so that two states can be compared without reading both. A hash leaves out what
// differs between files in which SQLite finds the same content. Ledgers and offers have these sums, so they must stay as they are.
package pagehash

import (
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
)

// incidental are the parts of the first page that differ between files with the same content: the kind of journal, the counters that
// tell connections to drop their caches, and the version of SQLite.
var incidental = [][2]int{{dbformat.FormatAt, dbformat.FormatAt + 2}, {dbformat.CounterAt, dbformat.CounterAt + 4}, {dbformat.SchemaAt, dbformat.SchemaAt + 4}, {dbformat.CounterOfSizeAt, dbformat.HeaderSize}}

// Header is the header of a database.
type Header [dbformat.HeaderSize]byte

// Essence returns the header without what is incidental.
func (h Header) Essence() Header {
	format := [2]byte(h[dbformat.FormatAt:])
	for _, part := range incidental {
		clear(h[part[0]:part[1]])
	}
	if format != [2]byte{dbformat.FormatJournal, dbformat.FormatJournal} && format != [2]byte{dbformat.FormatWAL, dbformat.FormatWAL} { // SQLite writes no others
		copy(h[dbformat.FormatAt:], format[:])
	}
	return h
}

// Of returns the hash of a page and its number, which is never 0. That of the first page leaves out what is incidental.
func Of(number uint32, page []byte) uint64 {
	var digest xxhash.Digest
	digest.ResetWithSeed(uint64(number))
	if number == 1 {
		h := Header(page).Essence()
		_, _ = digest.Write(h[:]) // never fails
		page = page[dbformat.HeaderSize:]
	}
	_, _ = digest.Write(page)
	return max(digest.Sum64(), 1)
}

// AreEqual reports whether SQLite finds the same content in two versions of a page.
func AreEqual(number uint32, a, b []byte) bool { return Of(number, a) == Of(number, b) }

// Table has the hashes of the pages of a database, as far as they are known.
type Table struct {
	list  []uint64 // from page 1 on; 0: not known
	known int
	total uint64
}

// Of returns the hash of a page, or 0 if that is not known.
func (h *Table) Of(number uint32) uint64 {
	if int(number) > len(h.list) {
		return 0
	}
	return h.list[number-1]
}

// Set keeps the hash of a page, for which Resize has made room. 0 forgets it.
func (h *Table) Set(number uint32, hash uint64) {
	old := h.list[number-1]
	h.list[number-1] = hash
	h.total += hash - old
	h.known += int(min(hash, 1)) - int(min(old, 1))
}

// Clone returns a copy that can be changed alone.
func (h *Table) Clone() Table {
	return Table{list: slices.Clone(h.list), known: h.known, total: h.total}
}

// IsEmpty reports whether no hash is known.
func (h *Table) IsEmpty() bool { return h.known == 0 }

// Resize sets the number of pages.
func (h *Table) Resize(count uint32) {
	for number := uint32(len(h.list)); number > count; number-- {
		h.Set(number, 0)
	}
	kept := min(len(h.list), int(count))
	h.list = append(h.list[:kept], make([]uint64, int(count)-kept)...)
}

// Sum returns a hash of all pages, or 0 if one is not known.
func (h *Table) Sum() uint64 {
	if h.known == 0 || h.known < len(h.list) {
		return 0
	}
	return max(h.total, 1)
}

// Sum reads a database and returns a hash of it that is never 0. Files in which SQLite finds the same content have the same sum.
func Sum(content dbformat.Content) (sum uint64, err error) {
	page := make([]byte, content.PageSize())
	for number := uint32(1); number <= content.PageCount(); number++ {
		if err := content.ReadPage(number, page); err != nil {
			return 0, err
		}
		sum += Of(number, page)
	}
	return max(sum, 1), nil
}
