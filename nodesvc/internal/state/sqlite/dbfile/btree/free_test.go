package btree

import (
	"encoding/binary"
	"maps"
	"slices"
	"testing"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
)

// words is a database whose pages begin with these numbers.
type words [][]uint32

func (w words) PageSize() int     { return 512 }
func (w words) PageCount() uint32 { return uint32(len(w)) }
func (w words) ReadPage(number uint32, dst []byte) error {
	clear(dst)
	_, err := binary.Encode(dst, binary.BigEndian, w[number-1])
	return err
}

func TestFreeLeavesOfDamagedLists(t *testing.T) {
	first := append(make([]uint32, dbformat.FreeListAt/4), 2)
	f := func(name string, want []uint32, trunks ...[]uint32) {
		t.Helper()
		leaves, err := FreeLeaves(append(words{first}, trunks...))
		if got := slices.Sorted(maps.Keys(leaves)); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %v, %v; want %v", name, got, err, want)
		}
	}
	f("sound", []uint32{7, 8, 9}, []uint32{3, 2, 7, 8}, []uint32{0, 1, 9})
	f("cycle", []uint32{7, 9}, []uint32{3, 1, 7}, []uint32{2, 1, 9})
	f("trunk after the end", []uint32{7}, []uint32{99, 1, 7})
	f("more leaves than fit", []uint32{0, 7}, []uint32{0, 1 << 30, 7})
}
