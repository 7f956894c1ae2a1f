// Package btree checks that the pages of a SQLite database fit together as b-trees, overflow chains and a free list:
// https://sqlite.org/fileformat2.html#b_tree_pages. It reads no rows except those of the schema.
package btree

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pagehash"
)

// depthMax is how deep SQLite lets a b-tree become.
const depthMax = 20

// Check returns ErrDamaged unless the pages of a database fit together: its size is that of its header, the b-trees of all
// tables and indexes can be walked, and no page is used twice. Like PRAGMA quick_check, it does not compare indexes with tables. Unlike
// it, it needs none of the service's extensions.
func Check(content dbformat.Content) error {
	return new(Shapes).Check(content, &pagehash.Table{}, &pagehash.Table{})
}

// Shapes are what earlier checks have read of the pages, so that the next one reads only those that have changed.
type Shapes struct {
	hashes pagehash.Table // of the pages as they were read; inverted for overflow pages
	links  map[uint32][]links
}

// Check is the function Check for a database whose pages had some hashes before, and have others now. A fault counts only if one of the pages
// that it concerns may have changed. So a database that was damaged when it came into the cluster can still be written.
func (s *Shapes) Check(content dbformat.Content, before, now *pagehash.Table) error {
	if s.hashes.Resize(content.PageCount()); s.links == nil {
		s.links = map[uint32][]links{}
	}
	first := make([]byte, content.PageSize())
	if err := content.ReadPage(1, first); err != nil {
		return err
	}
	if _, err := dbformat.ParseHeader(first); err != nil {
		return err
	}
	if first[dbformat.FormatAt+1] > dbformat.FormatWAL || [3]byte(first[dbformat.FractionsAt:]) != dbformat.Fractions {
		return fmt.Errorf("%w: page 1 has a header that SQLite does not accept", dbformat.ErrDamaged)
	}
	w := walker{Shapes: s, content: content, before: before, now: now, usable: len(first) - int(first[dbformat.ReservedAt])}
	if count := dbformat.DeclaredPages(first); count > content.PageCount() || w.usable < 480 {
		return fmt.Errorf("%w: it has %d pages of %d", dbformat.ErrDamaged, content.PageCount(), count)
	}
	h := pagehash.Header(first)
	w.parents, w.page, w.inPage = make([]uint32, content.PageCount()+1), first, 1
	w.tree(1, 1, 0, true)
	for _, root := range w.roots {
		w.tree(root[0], root[1], 0, false)
	}
	w.freeList(binary.BigEndian.Uint32(h[dbformat.FreeListAt:]), binary.BigEndian.Uint32(h[dbformat.FreeCountAt:]))
	if binary.BigEndian.Uint32(h[dbformat.LargestRootAt:]) != 0 {
		w.pointerMaps()
	}
	return w.err
}

// walker visits each page that is in use.
type walker struct {
	*Shapes
	content     dbformat.Content
	before, now *pagehash.Table
	usable      int         // bytes of a page, without those that an extension has reserved
	parents     []uint32    // by page: the one that leads to it; 0: none so far
	roots       [][2]uint32 // pages of the schema, and the first pages of the tables and indexes that they name
	page        []byte
	inPage      uint32 // the number of that page
	err         error
}

func (w *walker) mayHaveChanged(number uint32) bool {
	return w.now.Of(number) != w.before.Of(number) || w.before.IsEmpty()
}

// fail records a fault of a page, unless all pages that it concerns are as they were.
func (w *walker) fail(number uint32, what string, concerned ...uint32) {
	if w.err == nil && slices.ContainsFunc(concerned, w.mayHaveChanged) {
		w.err = fmt.Errorf("%w: page %d %s", dbformat.ErrDamaged, number, what)
	}
}

// use records that a page leads to another one, and reports whether the walk goes on there.
func (w *walker) use(parent, number uint32) bool {
	switch {
	case number == 0 || number > w.content.PageCount():
		w.fail(parent, "leads to a page that does not exist", parent, max(number, parent))
	case w.parents[number] != 0:
		w.fail(number, "is used twice", parent, w.parents[number])
	default:
		w.parents[number] = parent
		return w.err == nil
	}
	return false
}

// read returns the usable part of a page. It is valid until the next call.
func (w *walker) read(number uint32) []byte {
	if number != w.inPage && w.err == nil {
		w.inPage, w.err = number, w.content.ReadPage(number, w.page)
	}
	return w.page[:w.usable]
}

// remember keeps the links of a page for as long as it has a hash.
func (w *walker) remember(number uint32, hash uint64, found []links) {
	if w.err != nil || w.now.Of(number) == 0 {
		hash = 0
	}
	if w.hashes.Set(number, hash); found == nil {
		delete(w.links, number)
	} else {
		w.links[number] = found
	}
}

func (w *walker) tree(parent, number uint32, depth int, isSchema bool) {
	if depth > depthMax {
		w.fail(number, "is too deep in its tree", parent, number)
		return
	} else if !w.use(parent, number) {
		return
	}
	var rows [][]byte // of the schema, one for each of the links
	if hash := w.now.Of(number); isSchema || hash == 0 || hash != w.hashes.Of(number) {
		var found []links
		start := 0
		if number == 1 {
			start = dbformat.HeaderSize
		}
		if !readCells(w.read(number), start, func(c cell) {
			if isSchema {
				rows = append(rows, slices.Clone(c.local))
			}
			if isSchema || c.links != (links{}) {
				found = append(found, c.links)
			}
		}) {
			w.fail(number, "is no sound part of a b-tree", number)
			return
		}
		w.remember(number, hash, found)
	}
	for i, l := range w.links[number] {
		if l.child != 0 {
			w.tree(number, l.child, depth+1, isSchema)
		}
		if !isSchema {
			w.chain(number, l, nil)
		} else if len(rows[i]) > 0 {
			w.addRoot(number, w.chain(number, l, rows[i]))
		}
	}
}

// chain walks the overflow pages of a cell. It appends their bytes to payload, unless that is nil.
func (w *walker) chain(parent uint32, l links, payload []byte) []byte {
	for rest, number := int(l.rest), l.overflow; rest > 0 && w.use(parent, number); rest -= w.usable - 4 {
		if hash := ^w.now.Of(number); payload != nil || hash != w.hashes.Of(number) {
			page := w.read(number)
			if w.remember(number, hash, []links{{overflow: binary.BigEndian.Uint32(page)}}); payload != nil {
				payload = append(payload, page[4:]...)
			}
		}
		parent, number = number, w.links[number][0].overflow
	}
	return payload
}

// addRoot reads a row of the schema, whose fourth column is the first page of a table or index, or 0.
func (w *walker) addRoot(number uint32, row []byte) {
	at, kinds := varint(row)
	var size, kind uint64
	for range 4 {
		at += size
		kind, kinds = varint(kinds)
		if size = 0; kind >= 12 {
			size = (kind - 12) / 2
		} else if kind < 8 {
			size = []uint64{0, 1, 2, 3, 4, 6, 8, 8}[kind]
		}
		if kinds == nil || at > uint64(len(row)) || size > uint64(len(row))-at {
			w.fail(number, "has a malformed row of the schema", number)
			return
		}
	}
	root := uint32(0)
	for _, b := range row[at : at+size] {
		root = root<<8 | uint32(b)
	}
	if root > 0 && kind < 7 {
		w.roots = append(w.roots, [2]uint32{number, root})
	}
}

// freeList walks the list of free pages, of which the header counts some.
func (w *walker) freeList(trunk, count uint32) {
	trunks := []uint32{1}
	for trunk != 0 && w.use(trunks[len(trunks)-1], trunk) {
		page := Trunk(w.read(trunk)[:w.usable])
		for leaf := range page.Leaves {
			w.use(trunk, leaf)
		}
		trunks, trunk, count = append(trunks, trunk), page.Next(), count-1-page.Count()
	}
	if count != 0 {
		w.fail(1, "counts other free pages than there are", trunks...)
	}
}

// pointerMaps compares the pages in which a database with auto_vacuum names the parent of each page.
func (w *walker) pointerMaps() {
	const entrySize, kindFree, kindMax = 5, 2, 5 // the kinds up to kindFree have no parents
	for first, step := uint32(2), uint32(w.usable/entrySize+1); first < w.content.PageCount(); first += step {
		number := first
		if number == dbformat.LockPage(len(w.page)) {
			number++
		}
		for of := number + 1; of < first+step && of <= w.content.PageCount() && w.mayHaveChanged(number); of++ {
			entry := w.read(number)[entrySize*(of-number-1):]
			if kind := entry[0]; w.parents[of] != 0 && (kind == 0 || kind > kindMax || kind > kindFree && binary.BigEndian.Uint32(entry[1:]) != w.parents[of]) {
				w.fail(number, "names a wrong parent of a page", number)
			}
		}
	}
}
