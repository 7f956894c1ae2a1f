package dbfile

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// Kinds of pages of b-trees.
const (
	indexInterior = 2
	tableInterior = 5
	indexLeaf     = 10
	tableLeaf     = 13
)

// depthMax is how deep SQLite lets a b-tree become.
const depthMax = 20

// CheckStructure returns ErrDamaged unless the pages of a database fit together: its size is that of its header, the b-trees of all
// tables and indexes can be walked, and no page is used twice. Like PRAGMA quick_check, it does not compare indexes with tables. Unlike
// it, it needs none of the service's extensions.
func CheckStructure(content Content) error {
	first := make([]byte, content.PageSize())
	if err := content.ReadPage(1, first); err != nil {
		return err
	}
	if _, err := parseHeader(first); err != nil {
		return err
	}
	if first[formatAt+1] > formatWAL || [3]byte(first[fractionsAt:]) != fractions {
		return damagedPage(1, "has a header that SQLite does not accept")
	}
	w := walker{content: content, usable: len(first) - int(first[reservedAt]), used: make([]bool, content.PageCount()+1)}
	if count := declaredPages(first); count > content.PageCount() || w.usable < 480 {
		return fmt.Errorf("%w: it has %d pages of %d", ErrDamaged, content.PageCount(), count)
	}
	if err := w.tree(1, 0, true); err != nil {
		return err
	}
	for _, root := range w.roots {
		if err := w.tree(root, 0, false); err != nil {
			return err
		}
	}
	return w.freeList(binary.BigEndian.Uint32(first[freeListAt:]))
}

// walker visits each page that is in use.
type walker struct {
	content Content
	usable  int // bytes of a page, without those that an extension has reserved
	used    []bool
	roots   []uint32 // of the tables and indexes that the schema names
	buffers [depthMax + 2][]byte
}

func damagedPage(number uint32, what string) error {
	return fmt.Errorf("%w: page %d %s", ErrDamaged, number, what)
}

func (w *walker) use(number uint32) error {
	if number == 0 || number > w.content.PageCount() || w.used[number] {
		return damagedPage(number, "does not exist, or is used twice")
	}
	w.used[number] = true
	return nil
}

// read returns the usable part of a page. It is valid until the next call for the same level.
func (w *walker) read(number uint32, level int) ([]byte, error) {
	if err := w.use(number); err != nil {
		return nil, err
	}
	if w.buffers[level] == nil {
		w.buffers[level] = make([]byte, w.content.PageSize())
	}
	return w.buffers[level][:w.usable], w.content.ReadPage(number, w.buffers[level])
}

func (w *walker) tree(number uint32, depth int, isSchema bool) error {
	if depth > depthMax {
		return damagedPage(number, "is too deep in its tree")
	}
	page, err := w.read(number, depth)
	if err != nil {
		return err
	}
	header := page
	if number == 1 {
		header = page[headerSize:]
	}
	kind, cells, pointers := header[0], int(binary.BigEndian.Uint16(header[3:])), header[8:]
	switch kind {
	case indexInterior, tableInterior:
		if err := w.tree(binary.BigEndian.Uint32(pointers), depth+1, isSchema); err != nil {
			return err
		}
		pointers = pointers[4:]
	case indexLeaf, tableLeaf:
	default:
		return damagedPage(number, "is no part of a b-tree")
	}
	if 2*cells > len(pointers) {
		return damagedPage(number, "has too many cells")
	}
	for i := range cells {
		at := int(binary.BigEndian.Uint16(pointers[2*i:]))
		err := errCell
		if at >= len(page)-len(pointers)+2*cells && at <= len(page)-4 {
			err = w.cell(kind, page[at:], depth, isSchema)
		}
		if err == errCell {
			return damagedPage(number, "has a malformed cell")
		} else if err != nil {
			return err
		}
	}
	return nil
}

var errCell = errors.New("malformed cell")

func (w *walker) cell(kind byte, cell []byte, depth int, isSchema bool) error {
	if kind == indexInterior || kind == tableInterior {
		if err := w.tree(binary.BigEndian.Uint32(cell), depth+1, isSchema); err != nil || kind == tableInterior {
			return err
		}
		cell = cell[4:]
	}
	size, cell := varint(cell)
	if kind == tableLeaf {
		_, cell = varint(cell)
	}
	local := w.localSize(kind, size)
	if cell == nil || size == 0 || size > 1<<31 || local > len(cell) || uint64(local) < size && local+4 > len(cell) {
		return errCell
	}
	var row []byte
	if isSchema {
		row = append(row, cell[:local]...)
	}
	for rest, next := int(size)-local, cell[local:]; rest > 0; rest -= w.usable - 4 {
		page, err := w.read(binary.BigEndian.Uint32(next), depthMax+1)
		if err != nil {
			return err
		}
		if next = page; isSchema {
			row = append(row, page[4:]...)
		}
	}
	if isSchema {
		return w.addRoot(row)
	}
	return nil
}

// localSize returns how many bytes of a payload are in the page of the b-tree. The others are in a chain of overflow pages.
func (w *walker) localSize(kind byte, size uint64) int {
	most, least := uint64((w.usable-12)*64/255-23), uint64((w.usable-12)*32/255-23)
	if kind == tableLeaf {
		most = uint64(w.usable - 35)
	}
	if size <= most {
		return int(size)
	}
	if local := least + (size-least)%uint64(w.usable-4); local <= most {
		return int(local)
	}
	return int(least)
}

// addRoot reads a row of the schema, whose fourth column is the first page of a table or index, or 0.
func (w *walker) addRoot(row []byte) error {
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
			return errCell
		}
	}
	root := uint32(0)
	for _, b := range row[at : at+size] {
		root = root<<8 | uint32(b)
	}
	if root > 0 && kind < 7 {
		w.roots = append(w.roots, root)
	}
	return nil
}

func (w *walker) freeList(trunk uint32) error {
	for trunk != 0 {
		page, err := w.read(trunk, 0)
		if err != nil {
			return err
		}
		leaves := binary.BigEndian.Uint32(page[4:])
		if leaves > uint32(w.usable/4-2) {
			return damagedPage(trunk, "lists too many free pages")
		}
		for i := range leaves {
			if err := w.use(binary.BigEndian.Uint32(page[8+4*i:])); err != nil {
				return err
			}
		}
		trunk = binary.BigEndian.Uint32(page)
	}
	return nil
}

// varint reads one of SQLite's numbers of one to nine bytes. rest is nil if raw ends before the number does.
func varint(raw []byte) (value uint64, rest []byte) {
	for i, b := range raw {
		if i == 8 {
			return value<<8 | uint64(b), raw[9:]
		}
		if value = value<<7 | uint64(b&0x7f); b < 0x80 {
			return value, raw[i+1:]
		}
	}
	return 0, nil
}
