package dbfile

import (
	"encoding/binary"
	"os"

	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/journal"
)

// journalsMin is the size of a database from which its journals are followed, in bytes. Smaller ones are compared as quickly.
const journalsMin = 256 << 10

// journals follows a database whose transactions delete their rollback journals. The File keeps each journal open, so it can still read
// it after the commit. AwaitJournal creates the next one empty, which SQLite takes for none.
//
// A journal has the former content of each page that its transaction overwrites, except for new pages and free ones. So it names all
// writes since the last look if all of this is true:
//
//   - The events are those of one transaction, and of the journal that the File has open: see journalMoments.
//   - The transaction has begun at the change counter that the File knows. With locking_mode=EXCLUSIVE, many share one journal.
//   - It has raised the counter, so it was not rolled back.
//
// While a transaction is open, Changes returns the state before it, if that has the same counter.
type journals struct {
	file *File

	next  beside
	after uint64 // the removal that has preceded it

	isFollowing bool   // journals name all writes since the counter was read
	counter     uint32 // after the last commit
	hasNamed    bool   // they have named a commit since then
}

// begin begins to follow the journals, if the database deletes them and no transaction has begun to write it.
func (j *journals) begin() {
	f := j.file
	mayPay := f.activity.FollowsJournals && f.follower.looked.file.Size >= journalsMin && f.logs.log.File == nil && f.stat.Nlink == 1
	if !mayPay || j.isFollowing || !f.activity.soFar().journals.areDeleted() {
		return
	}
	h, err := dbformat.ReadHeader(f.db)
	isLocked := dbdisk.IsExclusive(f.db, dbdisk.SharedLock) // a write shows before its event does
	if err == nil && !h.WAL && !isLocked && f.activity.read().journals.phase < journalInUse {
		j.isFollowing = true
		j.counter = h.Counter
	}
}

// AwaitJournal creates the next journal, so that the File has it open however briefly a transaction uses it. The caller expects a commit.
// It may be called at any time, after the events so far were noted.
func (f *File) AwaitJournal() {
	events := f.activity.soFar()
	if !f.activity.FollowsJournals || !events.journals.areDeleted() || events.logWrite > events.journals.end { // the others need not wait for a cut
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.isBusy() {
		return
	}
	f.journals.begin()
	if !f.journals.isFollowing {
		return
	}
	_ = f.follower.follow() // the next call of Changes returns the error
	f.journals.begin()
	f.journals.openNext()
	isMissing := f.journals.isFollowing && f.journals.next.File == nil && f.activity.soFar().journals.areDeleted()
	if !isMissing || f.replaced() || f.stat.Mode&0o200 == 0 { // the journal gets that mode, and would keep it
		return
	}
	f.activity.update(func() { f.activity.expectsJournal = true })
	_ = createBeside(f.path+dbpath.JournalSuffix, f.db) // without a journal, all pages are compared
	f.journals.openNext()
	f.activity.update(func() { f.activity.expectsJournal = false })
}

// openNext opens the journal that is there, unless one is open. Linux has the event of a removal before it lets the next file come.
func (j *journals) openNext() {
	f := j.file
	if j.next.File != nil {
		return
	}
	err := j.next.openToRead(f.path + dbpath.JournalSuffix)
	j.after = f.activity.read().journals.removal
	if err != nil || j.next.File != nil && !j.next.isAt(f.path+dbpath.JournalSuffix) {
		j.next.close()
	}
}

// follow takes a look, if journals name all writes since the last one.
func (j *journals) follow() (areNamed bool) {
	f := j.file
	if !j.isFollowing && j.next.File == nil {
		return false
	}
	events := f.activity.read()
	now := look{events.now, f.follower.stampNow()}
	areNamed = j.isFollowing && j.addCommit(events)
	if j.after != events.journals.removal || f.logs.log.File != nil {
		j.next.close()
	}
	if areNamed {
		j.openNext()
		areNamed = j.noteOpenTransaction(now, events)
	}
	if areNamed {
		f.follower.looked = now
		return true
	}
	j.stop()
	return false
}

// addCommit adds the pages of the transaction that has committed since the last look, if there is one. It reports whether the events
// show no other writes, except those of a transaction that is open.
func (j *journals) addCommit(events moments) bool {
	f := j.file
	if max(events.journals.gap, events.foreign, events.loss, events.logArrival, events.logWrite) > f.follower.looked.moment {
		return false
	}
	if events.journals.commit <= f.follower.looked.moment {
		return true
	}
	if j.next.File == nil || j.after != events.journals.commitAfter || !j.addJournal() {
		return false
	}
	j.counter++
	j.hasNamed = true
	f.pending.isOwed = false
	return true
}

// noteOpenTransaction notes whether a transaction has written pages that its journal will name. It returns false if none explains a write.
func (j *journals) noteOpenTransaction(now look, events moments) bool {
	f := j.file
	lacksEvent := now.file != f.follower.looked.file && events.write <= f.follower.looked.moment
	if events.journals.phase < journalInUse && !lacksEvent && !f.pending.isOwed {
		return true
	}
	f.pending.isOwed = true
	return events.journals.phase >= journalWritten && j.next.File != nil && j.after == events.journals.removal
}

// addJournal adds the pages that the transaction of a deleted journal may have written, and reports whether these are all.
func (j *journals) addJournal() bool {
	f := j.file
	file := j.next.File
	size := f.follower.stampNow().Size
	info, err := file.Stat()
	if err != nil || info.Size() > size/2 { // comparing all costs no more
		return false
	}
	written, err := journal.ReadWritten(file, size)
	if err != nil || written == nil || written.Counter != j.counter {
		return false
	}
	h, err := dbformat.ReadHeader(f.db)
	if err != nil || h.WAL || h.Counter == written.Counter {
		return false
	}
	j.checkFormer(file, written)
	for number := range written.Journaled {
		f.pending.add(number)
	}
	for number := range written.Unused {
		f.pending.add(number)
	}
	return true
}

// checkFormer has the changes judged if a transaction has found another page than the replicas have. Its commit would hide that.
func (j *journals) checkFormer(file *os.File, written *journal.Written) {
	f := j.file
	changed := []*pending{&f.pending}
	if f.comparer.current != nil {
		changed = append(changed, &f.comparer.current.covered)
	}
	for number, former := range written.Journaled {
		accepted := f.accepted.hashes.Of(number)
		isExpected := accepted == 0 || accepted == former.Hash || written.Unused[number]
		for _, p := range changed {
			isExpected = isExpected || p.extent != extentNamed || p.has(number)
		}
		if isExpected {
			continue
		}
		page := make([]byte, written.PageSize)
		if _, err := file.ReadAt(page, former.At); err == nil {
			f.pending.former = &formerPage{number, page}
		}
		f.pending.suspect(extentAny)
	}
}

// checkOwed is called with a snapshot. If a transaction was open at the last look, the snapshot has to leave that one out. It does not if
// the transaction has committed, although the next one may have a journal by now.
func (j *journals) checkOwed(s *snapshot) error {
	f := j.file
	if !f.pending.isOwed {
		return nil
	}
	if s.journal != nil && s.pageCount > 0 {
		first := make([]byte, s.pageSize)
		err := s.ReadPage(1, first)
		if err != nil || binary.BigEndian.Uint32(first[dbformat.CounterAt:]) == j.counter {
			return err
		}
	}
	if !j.next.isAt(f.path + dbpath.JournalSuffix) {
		return dbformat.ErrChanged // the next look reads its journal
	}
	j.stop()
	return nil
}

// stop stops to follow the journals, and has all pages compared if a transaction is open.
func (j *journals) stop() {
	f := j.file
	if f.pending.isOwed {
		f.pending.widen(extentAny)
		f.pending.isOwed = false
	}
	j.isFollowing = false
	j.hasNamed = false
}
