package hugepages

import (
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"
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

// A pass reads about 300 kB of the pagemap, which would be most of what a quiet server reads.
func TestQuietProcessSearchesRarely(t *testing.T) {
	f := func(percentOfCore int, want time.Duration) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			used := func() time.Duration { return time.Hour + time.Since(began)*time.Duration(percentOfCore)/100 }
			awaitWork(used, pause)
			if got := time.Since(began); got != want {
				t.Errorf("at %d %% of a core, the next pass comes after %v, want %v", percentOfCore, got, want)
			}
		})
	}
	f(200, pause)
	f(34, pause)
	f(2, 51*time.Second)
}
