package dbfile

import (
	"encoding/binary"
	"io"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
)

// writtenPages are the pages that a committed transaction may have written, as its rollback journal tells.
type writtenPages struct {
	pageSize  int
	counter   uint32 // of the database before the transaction
	journaled map[uint32]journaledPage
	unused    map[uint32]bool // before the transaction. SQLite fills such pages without a record
}

// journaledPage is the former content of a page.
type journaledPage struct {
	at   int64 // in the journal
	hash uint64
}

// readWritten reads the journal of a database that has size bytes now. It returns nil if the journal cannot be that of a commit.
func readWritten(file io.ReaderAt, size int64) (*writtenPages, error) {
	j, err := readJournal(file)
	if err != nil || j == nil || j.pages[1] == 0 {
		return nil, err
	}
	w := &writtenPages{pageSize: j.pageSize, journaled: make(map[uint32]journaledPage), unused: make(map[uint32]bool)}
	page := make([]byte, j.pageSize)
	for number, at := range j.pages {
		if _, err := file.ReadAt(page, at); err != nil {
			return nil, err
		}
		w.journaled[number] = journaledPage{at, hashPage(number, page)}
		if number == 1 {
			w.counter = binary.BigEndian.Uint32(page[dbformat.CounterAt:])
			w.addNew(min(j.pageCount, dbformat.DeclaredPages(page)), size) // a file that grows in chunks is larger than its header says
		} else {
			w.addFree(page, j.pageCount)
		}
	}
	return w, nil
}

// addNew adds the pages that follow the first count ones.
func (w *writtenPages) addNew(count uint32, size int64) {
	for number := int64(count) + 1; number <= size/int64(w.pageSize); number++ {
		w.unused[uint32(number)] = true
	}
}

// addFree adds the free pages that a page lists, if it may be a trunk of the free list. A transaction changes the trunk when it takes one
// of them. It may have given that page back, so the trunk's new content does not tell which. Overflow pages can look like trunks, which
// only adds pages.
func (w *writtenPages) addFree(page []byte, count uint32) {
	next := binary.BigEndian.Uint32(page)
	leaves := binary.BigEndian.Uint32(page[4:])
	if next > count || leaves > uint32(len(page)/4-2) {
		return
	}
	for i := range leaves {
		if leaf := binary.BigEndian.Uint32(page[8+4*i:]); leaf <= count {
			w.unused[leaf] = true
		}
	}
}
