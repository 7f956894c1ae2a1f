package hugepages

import (
	"slices"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Memory that is mostly unused must stay as it is: a huge page would make all of it resident.
func TestDensePieces(t *testing.T) {
	size := 512 * pageSize
	memory, err := unix.Mmap(-1, 0, int(5*size), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Munmap(memory) }()
	_ = unix.Madvise(memory, unix.MADV_NOHUGEPAGE) // fails if the kernel has none
	start := int64(uintptr(unsafe.Pointer(&memory[0])))
	first := (start + size - 1) / size * size
	for i, c := range []struct {
		pages   int64
		isDense bool
	}{{0, false}, {383, false}, {384, true}, {512, true}} {
		at := first + int64(i)*size
		for page := range c.pages {
			memory[at-start+page*pageSize] = 1
		}
		if got := slices.Contains(densePieces(size), at); got != c.isDense {
			t.Errorf("a piece with %d of 512 pages is dense: %v", c.pages, got)
		}
	}
}
