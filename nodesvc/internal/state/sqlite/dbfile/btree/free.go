package btree

import (
	"encoding/binary"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
)

// FreeLeaves returns the pages that the trunks of the free list name. SQLite never reads them.
func FreeLeaves(content dbformat.Content) (map[uint32]bool, error) {
	page := make([]byte, content.PageSize())
	if err := content.ReadPage(1, page); err != nil {
		return nil, err
	}
	leaves, trunks := map[uint32]bool{}, map[uint32]bool{}
	trunk := binary.BigEndian.Uint32(page[dbformat.FreeListAt:])
	for ; trunk != 0 && trunk <= content.PageCount() && !trunks[trunk]; trunk = binary.BigEndian.Uint32(page) {
		trunks[trunk] = true
		if err := content.ReadPage(trunk, page); err != nil {
			return nil, err
		}
		for i := range min(binary.BigEndian.Uint32(page[4:]), uint32(len(page)/4-2)) {
			leaves[binary.BigEndian.Uint32(page[8+4*i:])] = true
		}
	}
	return leaves, nil
}
