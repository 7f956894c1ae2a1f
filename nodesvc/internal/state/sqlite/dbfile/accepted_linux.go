package dbfile

import (
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pagehash"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/wal"
)

// accepted is what is known of the state that was accepted or put last.
type accepted struct {
	Mark
	moment    uint64 // at which the mark was taken
	pageSize  int
	pageCount uint32 // 0: not known
	head      pagehash.Header
	counter   uint32 // at most the file's change counter. That in head may be the store's
	hashes    pagehash.Table

	isDistrusted bool // see Distrust
}

// Accept says that c is replicated: later calls of Changes return what follows.
func (f *File) Accept(c *Changes) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.comparer.accept(c)
	c.covered = pending{}
	if f.comparer.endReading(); f.pending.isEmpty() {
		f.follower.setMark(f.follower.markNow())
	}
}

// Learn keeps the hash of a page of the accepted state, so that a comparison of all pages need not return it.
func (f *File) Learn(content dbformat.Content, number uint32, page []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	a := &f.accepted
	a.pageSize, a.pageCount = content.PageSize(), content.PageCount()
	a.hashes.Resize(a.pageCount)
	if a.hashes.Set(number, pagehash.Of(number, page)); a.hashes.Sum() != 0 {
		a.Sum = a.hashes.Sum()
	}
	if number == 1 && a.head == (pagehash.Header{}) {
		a.head = pagehash.Header(page)
	}
}

// Forget has the next call of Changes return every page.
func (f *File) Forget() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.comparer.endReading()
	f.accepted.hashes = pagehash.Table{}
	f.pending.widen(extentAny)
}

// Distrust is Forget for a File that has missed something. It also reads the log again, and checks that the database is sound.
func (f *File) Distrust() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.comparer.endReading()
	f.accepted, f.logs.header, f.logs.isCurrent = accepted{counter: f.accepted.counter, isDistrusted: true}, wal.IndexHeader{}, false
	f.pending.suspect(extentAny)
	f.logs.frames = wal.Cursor{}
}

// Mark returns the mark of the state that was accepted or put last.
func (f *File) Mark() Mark {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.accepted.Mark
}
