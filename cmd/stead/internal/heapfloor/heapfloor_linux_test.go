package heapfloor

import (
	"bytes"
	"os"
	"runtime"
	"syscall"
	"testing"
	"unsafe"
)

// kept has the floors of all runs, so that none gets the pages of an earlier one.
var kept [][]byte

func TestNotResidentAfterCollection(t *testing.T) {
	garbage := bytes.Repeat([]byte{1}, 4<<20) // too large for a gap, so it is at the end of the heap
	runtime.KeepAlive(garbage)
	runtime.GC()
	floor, resident, page := New(), 0, os.Getpagesize()
	kept = append(kept, floor...)
	for _, piece := range floor {
		start, pages := uintptr(unsafe.Pointer(&piece[0]))&^uintptr(page-1), make([]byte, len(piece)/page)
		if _, _, err := syscall.Syscall(syscall.SYS_MINCORE, start, uintptr(len(piece)), uintptr(unsafe.Pointer(&pages[0]))); err != 0 {
			t.Fatal(err)
		}
		resident += bytes.Count(pages, []byte{1}) * page
	}
	if resident > size/2 {
		t.Errorf("%d of %d bytes are resident", resident, size)
	}
}
