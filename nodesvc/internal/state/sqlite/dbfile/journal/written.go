package journal

import (
	"encoding/binary"
	"io"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/btree"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pagehash"
)

// Written are the pages that a committed transaction may have written, as its rollback journal tells.
type Written struct {
	PageSize  int
	Counter   uint32 // of the database before the transaction
	Journaled map[uint32]FormerPage
	Unused    map[uint32]bool // before the transaction. SQLite fills such pages without a record
}

// FormerPage is the former content of a page.
type FormerPage struct {
	At   int64 // in the journal
	Hash uint64
}

// ReadWritten reads the journal of a database that has size bytes now. It returns nil if the journal cannot be that of a commit.
func ReadWritten(file io.ReaderAt, size int64) (*Written, error) {
	j, err := Read(file)
	if err != nil || j == nil || j.Pages[1] == 0 {
		return nil, err
	}
	w := &Written{PageSize: j.PageSize, Journaled: make(map[uint32]FormerPage), Unused: make(map[uint32]bool)}
	page := make([]byte, j.PageSize)
	for number, at := range j.Pages {
		if _, err := file.ReadAt(page, at); err != nil {
			return nil, err
		}
		w.Journaled[number] = FormerPage{at, pagehash.Of(number, page)}
		if number == 1 {
			w.Counter = binary.BigEndian.Uint32(page[dbformat.CounterAt:])
			w.addNew(min(j.PageCount, dbformat.DeclaredPages(page)), size) // a file that grows in chunks is larger than its header says
		} else {
			w.addFree(page, j.PageCount)
		}
	}
	return w, nil
}

// addNew adds the pages that follow the first count ones.
func (w *Written) addNew(count uint32, size int64) {
	for number := int64(count) + 1; number <= size/int64(w.PageSize); number++ {
		w.Unused[uint32(number)] = true
	}
}

// addFree adds the free pages that a page lists, if it may be a trunk of the free list. A transaction changes the trunk when it takes one
// of them. It may have given that page back, so the trunk's new content does not tell which. Overflow pages can look like trunks, which
// only adds pages.
func (w *Written) addFree(page btree.Trunk, count uint32) {
	if page.Next() > count || page.Count() > page.Room() {
		return
	}
	for leaf := range page.Leaves {
		if leaf <= count {
			w.Unused[leaf] = true
		}
	}
}
