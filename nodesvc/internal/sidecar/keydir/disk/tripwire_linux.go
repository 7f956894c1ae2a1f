package disk

import (
	"encoding/binary"
	"math/rand/v2"
	"os"
	"runtime/debug"

	"golang.org/x/sys/unix"
)

// Tripwire shows whether a file was truncated, also if it has grown again since. No event or stamp tells that from an append.
//
// It is a private mapping of one page, with a mark in it. Linux discards such a copy when the page leaves the file.
type Tripwire struct {
	At   int64 // where the page is in the file
	page []byte
	mark uint64
}

// SetTripwire sets one at the last whole page of a file that has size bytes. It returns nil if it cannot. The caller calls Close.
func SetTripwire(file *os.File, size int64) *Tripwire {
	pageSize := int64(os.Getpagesize())
	t := &Tripwire{At: (size/pageSize - 1) * pageSize, mark: rand.Uint64()}
	var err error
	t.page, err = unix.Mmap(int(file.Fd()), t.At, int(pageSize), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE)
	if err != nil {
		return nil
	}
	_ = unix.Madvise(t.page, unix.MADV_RANDOM) // otherwise Linux may read ahead
	survive(func() { binary.NativeEndian.PutUint64(t.page, t.mark) })
	return t
}

// IsIntact reports whether the file has had more than At bytes all the time.
func (t *Tripwire) IsIntact() (isIntact bool) {
	survive(func() { isIntact = binary.NativeEndian.Uint64(t.page) == t.mark })
	return isIntact
}

// Close removes the mapping.
func (t *Tripwire) Close() {
	_ = unix.Munmap(t.page) // it fails only for a second call
	t.page = nil
}

// survive calls a function that touches a mapping. It ends early if the file lacks the page.
func survive(touch func()) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() { _ = recover() }()
	touch()
}
