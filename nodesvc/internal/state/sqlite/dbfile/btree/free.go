package btree

import (
	"encoding/binary"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
)

// Trunk is a page of the free list, without its reserved bytes. It names free pages, its leaves.
type Trunk []byte

// Next returns the number of the next trunk, or 0.
func (t Trunk) Next() uint32 { return binary.BigEndian.Uint32(t) }

// Count returns how many leaves the trunk claims to have.
func (t Trunk) Count() uint32 { return binary.BigEndian.Uint32(t[4:]) }

// Room returns how many leaves fit into the trunk.
func (t Trunk) Room() uint32 { return uint32(len(t)/4 - 2) }

// Leaves yields the numbers of the leaves, as far as they fit.
func (t Trunk) Leaves(yield func(uint32) bool) {
	for i := range min(t.Count(), t.Room()) {
		if !yield(binary.BigEndian.Uint32(t[8+4*i:])) {
			return
		}
	}
}

// FreeLeaves returns the pages that the trunks of the free list name. SQLite never reads them.
func FreeLeaves(content dbformat.Content) (map[uint32]bool, error) {
	page := make([]byte, content.PageSize())
	if err := content.ReadPage(1, page); err != nil {
		return nil, err
	}
	leaves, trunks := map[uint32]bool{}, map[uint32]bool{}
	number := binary.BigEndian.Uint32(page[dbformat.FreeListAt:])
	for ; number != 0 && number <= content.PageCount() && !trunks[number]; number = Trunk(page).Next() {
		trunks[number] = true
		if err := content.ReadPage(number, page); err != nil {
			return nil, err
		}
		for leaf := range Trunk(page).Leaves {
			leaves[leaf] = true
		}
	}
	return leaves, nil
}
