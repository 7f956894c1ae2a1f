package btree

import (
	"encoding/binary"
	"math"
)

// Kinds of pages of b-trees.
const (
	indexInterior = 2
	tableInterior = 5
	indexLeaf     = 10
	tableLeaf     = 13
)

// cell is an entry of a page of a b-tree.
type cell struct {
	size  int // in the page, in bytes
	row   int64
	local []byte // the part of the payload that is in the page
	links
}

// links are the pages to which a cell leads. 0: none.
type links struct {
	child, overflow uint32
	rest            uint32 // bytes of the payload in the chain of overflow pages
}

// readCells calls each with the cells of the usable part of a page, whose header is at start. It reports whether the page is one of a
// b-tree: its rows are in order, and its cells and free space add up to its size.
func readCells(page []byte, start int, each func(cell)) (isSound bool) {
	at16 := func(at int) int { return int(binary.BigEndian.Uint16(page[at:])) }
	kind, count, pointers, top := page[start], at16(start+3), start+8, (at16(start+5)-1)&0xffff+1
	switch kind {
	case indexInterior, tableInterior:
		each(cell{child: max(binary.BigEndian.Uint32(page[pointers:]), 1)}) // page 1 is no child either
		pointers += 4
	case indexLeaf, tableLeaf:
	default:
		return false
	}
	if pointers+2*count > top || top > len(page) {
		return false
	}
	left, last := len(page)-top-int(page[start+7]), int64(math.MinInt64)
	for i := range count {
		at := at16(pointers + 2*i)
		if at < top || at > len(page)-4 {
			return false
		}
		c, isCell := readCell(kind, page[at:], len(page))
		if !isCell || c.row < last {
			return false
		}
		left, last = left-c.size, c.row
		each(c)
	}
	for at, end := at16(start+1), top; at != 0; at, end = at16(at), at+4 { // free blocks
		if at < end || at > len(page)-4 {
			return false
		}
		left -= at16(at + 2)
	}
	return left == 0
}

// readCell reads the cell at the beginning of raw, which has at least four bytes.
func readCell(kind byte, raw []byte, usable int) (c cell, isCell bool) {
	rest, size, row := raw, uint64(0), uint64(0)
	if kind == indexInterior || kind == tableInterior {
		c.child, rest = max(binary.BigEndian.Uint32(rest), 1), rest[4:]
	}
	if kind != tableInterior {
		size, rest = varint(rest)
	}
	if kind == tableInterior || kind == tableLeaf {
		row, rest = varint(rest)
	}
	local := localSize(kind, size, usable)
	if rest == nil || size == 0 && kind != tableInterior || size > 1<<31 || local > len(rest) || uint64(local) < size && local+4 > len(rest) {
		return c, false
	}
	if c.local, rest, c.rest = rest[:local], rest[local:], uint32(size)-uint32(local); c.rest > 0 {
		c.overflow, rest = binary.BigEndian.Uint32(rest), rest[4:]
	}
	c.size, c.row = max(len(raw)-len(rest), 4), int64(row)
	return c, true
}

// localSize returns how many bytes of a payload are in the page of the b-tree. The others are in a chain of overflow pages.
func localSize(kind byte, size uint64, usable int) int {
	most, least := uint64((usable-12)*64/255-23), uint64((usable-12)*32/255-23)
	if kind == tableLeaf {
		most = uint64(usable - 35)
	}
	if size <= most {
		return int(size)
	}
	if local := least + (size-least)%uint64(usable-4); local <= most {
		return int(local)
	}
	return int(least)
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
