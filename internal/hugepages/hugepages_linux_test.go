package hugepages

import (
	"os"
	"slices"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A huge page makes all of a piece resident. That may add a third, once.
func TestDuePieces(t *testing.T) {
	if os.Getpagesize() != pageSize {
		t.Skip("pages have another size")
	}
	memory, err := unix.Mmap(-1, 0, 2*hugeSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Munmap(memory) }()
	_ = unix.Madvise(memory, unix.MADV_NOHUGEPAGE) // fails if the kernel has none
	start := int64(uintptr(unsafe.Pointer(&memory[0])))
	at := (start + hugeSize - 1) / hugeSize * hugeSize
	piece := memory[at-start:][:hugeSize]
	f := func(unused int, wasMerged, want bool) {
		t.Helper()
		for i := range hugeSize / pageSize {
			piece[i*pageSize] = 1
		}
		if err := unix.Madvise(piece[:unused*pageSize], unix.MADV_DONTNEED); unused > 0 && err != nil {
			t.Fatal(err)
		}
		if got := slices.Contains(duePieces(map[int64]bool{at: wasMerged}), at); got != want {
			t.Errorf("a piece with %d unused pages, merged before: %v, is due: %v", unused, wasMerged, got)
		}
	}
	f(512, false, false)
	f(129, false, false)
	f(128, false, true)
	f(1, true, false)
	f(0, true, true)
}
