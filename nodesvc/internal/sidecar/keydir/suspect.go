package keydir

import (
	"bytes"
	"errors"
	"fmt"
	"hash/maphash"
	"os"
	"slices"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/sidecar/audit"
	"github.com/stead-io/stead/nodesvc/sqlite/dbfile"
)

// Most plain files have no structure to check, so only their stamps and events can say whether a difference is a write.
const (
	// headSize is how many bytes at the start of a file may be a header, in which a program counts what it appends.
	headSize   = 64
	sectorSize = 512
)

var errUnwritten = errors.New("its bytes have changed, and nothing has written it")

// judgeSuspects returns a Refusal if no write explains how a database differs from the store, and sets the doubt of a version that may
// be damage.
func (s *survey) judgeSuspects(v *version, base entry, changes *dbfile.Changes) (err error) {
	if !changes.IsSuspect() || base.kind != kindDatabase || base.size == 0 {
		return nil
	}
	t := s.Witness.traceOf(v.path)
	t.write = max(t.write, s.Witness.traceOf(v.path+"-wal").write)
	isReplaced := s.taken[v.path]&markNamed != 0 || s.stamps.files[v.path].inode != s.stampAt(v.path).inode
	if isReplaced && t.write == inRequest {
		return nil
	}
	stored, done := s.storedPages(base)
	defer done()
	if stored == nil {
		return fmt.Errorf("cannot read the pages of %s", base.path)
	}
	if v.doubt, err = changes.Judge(stored, t.write != whileIdle); errors.Is(err, dbfile.ErrDamaged) {
		return s.refuseDamaged(v.path, err)
	} else if v.doubt == dbfile.DoubtOlder && t.write == inRequest && v.modified >= base.modified { // as from a template
		v.doubt = ""
	}
	return err
}

// storedPages is pagesOf for the store as it is now.
func (d *Directory) storedPages(e entry) (pages dbfile.Content, done func()) {
	files, err := d.host.config.Store.Directory(d.slot, d.key)
	if err != nil {
		return nil, func() {}
	}
	pages, closePages := pagesOf(files, e)
	return pages, func() { closePages(); _ = files.Close() }
}

// isAsStored reports whether a file that the program has only opened can go unread, or has the stored bytes. A response that has them
// waits for this. It reads small files each time, and once those that the wake has left unverified.
func (s *survey) isAsStored(file *os.File, stored entry, m mark) bool {
	if m&markRead == 0 || stored.size > readSize && !s.unverified[stored.path] || s.appended[stored.path] || s.next[stored.path] != nil {
		return true
	}
	changes, err := s.comparePlain(file, &version{entry: stored}, stored, markChanged|markClosed)
	if err != nil || len(changes.numbers) > 0 {
		return false
	}
	delete(s.unverified, stored.path)
	return true
}

// judgePlain returns a Refusal if no write explains how a file differs from the store, and sets the doubt of a version that may be damage.
func (s *survey) judgePlain(changes *plainChanges, base entry, m mark) (err error) {
	v, known, t := changes.version, s.stamps.files[base.path], s.Witness.traceOf(base.path)
	m |= s.taken[v.path]
	isInPlace := base.path == v.path && known.inode == v.stamp.inode && m&markNamed == 0
	switch {
	case base.kind == kindDatabase && isInPlace && !s.opaque[v.path] && (t.write != inRequest || s.inUse[v.path] || known.written == v.stamp.written):
		return s.refuseDamaged(v.path, errors.New("it is no database any more"))
	case base.path != v.path || base.size == 0:
	case !v.isOverwritten:
		if _, isSeen := s.onlyGrows[v.path]; !isSeen && v.size > base.size {
			s.onlyGrows[v.path] = true
		}
	case isInPlace && v.size == known.size && v.stamp.written == known.written && s.isUnwritten(changes, known.stamp, m, t):
		return s.refuseDamaged(v.path, errUnwritten)
	case isInPlace && s.isBrokenDatabase(changes, base):
		if v.doubt = "it is a database without a journal, and no longer sound"; m&markMapped != 0 && (t.write != inRequest || v.size >= base.size) {
			return s.refuseDamaged(v.path, errors.New(v.doubt))
		}
	case s.own[v.path]:
	case v.size < base.size && (t.write == whileIdle && t.isReused || t.write != inRequest && s.isBeginning(changes, base)):
		v.doubt = "it was cut short outside of a request, by the program or by something else"
	case t.write != inRequest && v.modified < base.modified:
		v.doubt = "an older file was put in its place outside of a request"
	case isInPlace && s.unverified[v.path]:
		v.doubt = "it was overwritten before it was verified"
	case isInPlace && s.appended[v.path] && s.host.config.AppendOnly.have(v.path):
		v.doubt = "it is declared as append-only, and its earlier bytes have changed"
	case isInPlace && v.size > base.size && s.hasRottenBeginning(changes, base):
		v.doubt = "the program has appended to it, and one of its earlier bits or sectors has changed, too"
	}
	return nil
}

// isUnwritten reports whether nothing explains a difference in a file that has its former size and time of modification.
func (s *survey) isUnwritten(changes *plainChanges, known stamp, m mark, t trace) bool {
	name := changes.version.path
	if isOpen, _ := hasWriter(changes.file); isOpen || m&(markMapped|markLost) != 0 || s.appended[name] || s.isMarked(name, markChanged|markClosed) {
		return false
	}
	switch age := time.Since(time.Unix(0, known.changed)); { // a write in the tick of the clock that the stamp has leaves it as it is
	case m&markChanged != 0:
		return t.write == whileIdle && time.Duration(changes.version.stamp.changed-known.changed) > restAfter
	case m&markClosed != 0: // it may have been mapped
		return t.close == whileIdle && age > restAfter || age > patience && s.host.stampsMappings()
	}
	info, err := changes.file.Stat()
	return err == nil && stampOf(info) == known
}

// isBrokenDatabase reports whether a file that has shrunk, or has got a page of zeros, is a database that is not sound. SQLite writes
// such a plain file if it is told to keep no journal.
func (s *survey) isBrokenDatabase(changes *plainChanges, base entry) bool {
	v, zeros := changes.version, maphash.Bytes(changes.seed, make([]byte, pageSize))
	isZeroed := slices.ContainsFunc(changes.numbers, func(number uint32) bool { return v.hashes[int(number)-1-changes.skipped] == zeros })
	header := make([]byte, dbfile.HeaderSize)
	if v.size >= base.size && !isZeroed || readAt(changes.file, header, 0) != nil {
		return false
	} else if _, err := dbfile.PageSizeOf(header); err != nil || isLocked(changes.file) {
		return false
	}
	database, err := audit.OpenDatabase(func(suffix string) (*os.File, error) { return s.root.Open(v.path + suffix) }, false)
	if err != nil {
		return false
	}
	defer database.Close()
	return errors.Is(dbfile.CheckStructure(database), dbfile.ErrDamaged) && !isLocked(changes.file) && !s.isMarked(v.path, markChanged)
}

// isBeginning reports whether a file that has shrunk has only stored bytes.
func (s *survey) isBeginning(changes *plainChanges, base entry) bool {
	if len(changes.numbers) != 1 {
		return len(changes.numbers) == 0
	}
	is, was := s.bothPages(changes, base, changes.numbers[0])
	return is != nil && bytes.Equal(is, was)
}

// hasRottenBeginning reports whether the stored part of a file that has grown differs as after a fault of a disk: in one bit, or by
// zeros in place of whole sectors. Once a file was overwritten, that counts as its program's habit.
func (s *survey) hasRottenBeginning(changes *plainChanges, base entry) bool {
	onlyGrows, isSeen := s.onlyGrows[base.path]
	if isSeen && !onlyGrows {
		return false
	}
	is, was := s.bothPages(changes, base, changes.numbers[0])
	if len(changes.numbers) > 1 && int64(changes.numbers[1])*pageSize <= base.size {
		return false
	} else if isInHead := changes.numbers[0] == 1 && !bytes.HasPrefix(is, was[:min(headSize, len(was))]); audit.DiffersInOneBit(is, was) {
		return onlyGrows || !isInHead
	}
	for at := 0; at < len(is); at += sectorSize {
		sector := is[at:min(at+sectorSize, len(is))]
		if !bytes.HasPrefix(was[at:], sector) && slices.Max(sector) != 0 {
			return false
		}
	}
	return !bytes.Equal(is, was)
}

// bothPages returns the part of a page that both the file and the store have, from each. They are nil after an error.
func (s *survey) bothPages(changes *plainChanges, base entry, number uint32) (is, was []byte) {
	stored, done := s.storedPages(base)
	defer done()
	is, was = make([]byte, pageSize), make([]byte, pageSize)
	at := int64(number-1) * pageSize
	if stored == nil || stored.ReadPage(number, was) != nil || readAt(changes.file, is, at) != nil {
		return nil, nil
	}
	size := min(pageSize, min(base.size, changes.version.size)-at)
	return is[:size], was[:size]
}
