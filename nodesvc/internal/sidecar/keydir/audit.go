package keydir

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/audit"
	"github.com/stead-io/stead/nodesvc/keystate"
	"github.com/stead-io/stead/nodesvc/sqlite/dbfile"
)

const (
	// pathCost is how many bytes of a step the look at a path counts as.
	pathCost = 4 << 10
	// eventWait is how long a change may show before Linux reports it, if its process is not scheduled.
	eventWait = 250 * time.Millisecond
)

// walk is how far a directory is audited. It lasts while the directory is closed and opened again.
type walk struct {
	paths []string // that are left; the last one is being compared
	file  fileProgress
}

// fileProgress is how far a path is audited.
type fileProgress struct {
	isBegun    bool
	stamp      stamp // then
	pages      audit.Pages
	offset     int64 // in a plain file
	hasSkipped bool  // a part of it was being replicated

	suspect     entry // what the index had when the path differed
	suspectedAt time.Time
}

// auditStep is a call of Audit in progress.
type auditStep struct {
	*Directory
	*walk
	round     *audit.Round
	files     *keystate.Directory
	cut       func() error
	isRunning bool
	glance    glance
	left      int64 // bytes
	isProven  bool  // the difference is one of a database, whose capture has looked since
}

// Files returns the keys of a slot that have directories on this node, for audit.Keeper.
func (h *Host) Files(slot api.Slot) (files []audit.File, err error) {
	keys, err := h.Keys(slot)
	for _, key := range keys {
		file := audit.File{Name: keystate.Name{Slot: slot, Key: key}}
		if d, isOpen := h.opened.Load(string(key)); isOpen {
			file.Standing = d.(*Directory).standing()
		} else {
			file.Standing = readStamps(filepath.Join(h.baseOf(slot, key), stampsName), key, h.boot).standing()
		}
		files = append(files, file)
	}
	return files, err
}

func (d *Directory) standing() audit.Standing {
	if d.isUnaudited.Load() {
		return audit.Unaudited
	}
	return audit.Audited
}

func (d *Directory) auditName() keystate.Name { return keystate.Name{Slot: d.slot, Key: d.key} }

// NoteWrite has the directory audited.
func (d *Directory) NoteWrite() {
	d.host.config.Audits.Written(d.auditName(), d.standing())
	d.isUnaudited.Store(true)
}

// Audit takes a step of the directory's audit, and reports whether none is left to take now. It reads each file whose stamp no audit has
// seen. cut replicates the directory, and isRunning says that a program may write it. If the error is a *audit.Difference, the store has
// won: the caller closes the directory, and calls Host.Clean.
func (d *Directory) Audit(cut func() error, isRunning bool) (isDone bool, err error) {
	isDone = true
	isAudited, err := d.host.config.Audits.Step(d.auditName(), func(round *audit.Round) (bool, error) {
		if round.Progress == nil {
			round.Progress = &walk{paths: append(d.index.pathsByDirectory(), ".")}
		}
		s := auditStep{Directory: d, walk: round.Progress.(*walk), round: round, cut: cut, isRunning: isRunning, left: audit.StepSize}
		err := s.run()
		isDone = len(s.paths) == 0
		return isDone, err
	})
	if isAudited {
		d.isUnaudited.Store(false)
	}
	return isDone, err
}

func (s *auditStep) run() (err error) {
	if s.files, err = s.host.config.Store.Directory(s.slot, s.key); err != nil {
		return err
	}
	defer s.files.Close()
	defer func() { s.glance.dir.Close() }()
	if err := s.Check(); err != nil {
		return errors.Join(audit.ErrLater, s.cut())
	}
	for s.left > 0 && len(s.paths) > 0 {
		last := len(s.paths) - 1
		name := s.paths[last]
		isDone, err := s.compare(name)
		if err := s.host.checkStore(); err != nil {
			return err
		}
		if difference, differs := errors.AsType[*audit.Difference](err); differs {
			s.left = 0 // a cut may follow, after which s.files is outdated
			isDone, err = s.judge(name, difference)
		} else if errors.Is(err, syscall.EIO) {
			isDone, err = true, s.lose(name, &audit.Difference{What: "the disk cannot read it"})
		} else if errors.Is(err, audit.ErrLater) {
			err = errors.Join(err, s.cut())
		}
		if isDone {
			s.paths, s.file = slices.Delete(s.paths, last, last+1), fileProgress{}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// compare compares the next part of a path with the store, and reports whether it was the last one.
func (s *auditStep) compare(name string) (isDone bool, err error) {
	if s.isAsAudited(name) {
		return true, nil
	}
	s.left -= pathCost
	wanted, isStored := s.index.entries[name]
	base, suffix := splitBeside(name)
	info, err := s.root.Lstat(name)
	isMissing := errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || err == nil && info.Mode()&(fs.ModeSocket|fs.ModeNamedPipe) != 0
	switch {
	case s.host.config.Exclude.have(name), !isStored && (isMissing || suffix != "" && s.index.entries[base].kind == kindDatabase):
		return true, nil
	case isMissing:
		return false, &audit.Difference{What: "it is gone, and the replicas have it"}
	case err != nil:
		return false, err
	case info.IsDir() && (name == "." || wanted.kind == kindDirectory):
		return true, s.listUnknown(name)
	case info.Mode().IsRegular() && wanted.kind.hasContent():
		return s.compareFile(wanted.entry, info)
	}
	if target, err := s.root.Readlink(name); err == nil && s.host.storedTarget(s.path, target) == wanted.target {
		return true, nil
	}
	return false, &audit.Difference{What: "the replicas do not have it"}
}

// listUnknown adds the paths in a directory that the index lacks.
func (s *auditStep) listUnknown(dir string) error {
	file, err := s.root.OpenDir(dir)
	if err != nil {
		return ignoreMissing(err)
	}
	defer file.Close()
	names, err := file.Readdirnames(0)
	for _, name := range names {
		if _, isStored := s.index.entries[path.Join(dir, name)]; !isStored {
			s.paths = append(s.paths, path.Join(dir, name))
		}
	}
	return ignoreMissing(err)
}

func (s *auditStep) compareFile(wanted entry, info fs.FileInfo) (isDone bool, err error) {
	name := wanted.path
	known, now := s.stamps.files[name], stampFor(s.root, wanted, info)
	switch {
	case s.notes[name].isAppended && s.isRunning: // no cut has looked for overwrites yet
		return true, nil
	case info.Mode().Perm() != wanted.mode:
		return false, &audit.Difference{What: "its permissions differ from those of the replicas"}
	case !s.file.isBegun && known.standing == audit.Audited && known.stamp == now && !s.round.IsThorough:
		return true, nil
	case !s.file.isBegun:
		s.file.isBegun, s.file.stamp = true, now
	}
	if wanted.kind == kindDatabase {
		isDone, err = s.compareDatabase(wanted, info)
	} else {
		isDone, err = s.comparePlain(wanted, info)
	}
	if isDone {
		if known.standing = audit.Unaudited; known.stamp == s.file.stamp && now == known.stamp && !s.file.hasSkipped && s.writers[name] == nil {
			known.standing = audit.Audited
		}
		s.stamps.files[name] = known
	}
	return isDone, err
}

func (s *auditStep) compareDatabase(wanted entry, info fs.FileInfo) (isDone bool, err error) {
	db := s.databaseAt(wanted.path)
	if db == nil || db.inode != stampOf(info).inode {
		return false, &audit.Difference{What: "it is another file than the replicas have"}
	}
	if db.file == nil {
		if err := s.openDatabase(db, info); err != nil {
			return false, err
		}
	}
	content, err := s.files.File(wanted.id)
	if err != nil {
		return false, err
	}
	defer content.Close()
	s.left -= min(wanted.size, audit.StepSize)
	isDone, err = s.file.pages.Step(func(suffix string) (*os.File, error) { return s.root.Open(wanted.path + suffix) }, content, db.file)
	if _, s.isProven = errors.AsType[*audit.Difference](err); errors.Is(err, audit.ErrLater) {
		s.addMark(wanted.path, markPolled)
	} else if isDone && errors.Is(db.file.CheckIndex(), dbfile.ErrDamaged) {
		s.distrust(wanted.path)
		return false, &Refusal{wanted.path, errors.New("the index of its log hides commits"), "check the disk and what else uses the directory"}
	} else if isDone && len(s.openDatabases()) > openDatabasesMax && !db.isWriting() {
		s.closeDatabase(db)
	}
	return isDone, err
}

func (s *auditStep) comparePlain(wanted entry, info fs.FileInfo) (isDone bool, err error) {
	if s.file.offset >= wanted.size {
		if info.Size() != wanted.size && !s.file.hasSkipped {
			return false, &audit.Difference{What: "its size differs from that of the replicas"}
		}
		return true, nil
	}
	file, err := s.root.Open(wanted.path)
	if err != nil {
		return false, errors.Join(audit.ErrLater, err)
	}
	defer file.Close()
	s.unmark(wanted.path, file)
	content, err := s.files.File(wanted.id)
	if err != nil {
		return false, err
	}
	defer content.Close()
	part := span{s.file.offset, s.file.offset + audit.StepSize}
	var sparse io.ReaderAt = sparseFile{file, holesIn(file, part, wanted.size)}
	is, shouldBe := make([]byte, content.PageSize()), make([]byte, content.PageSize())
	for ; s.file.offset < wanted.size && s.left > -pathCost; s.file.offset, s.left = s.file.offset+int64(len(is)), s.left-int64(len(is)) {
		size := min(int64(len(is)), wanted.size-s.file.offset)
		if err := errors.Join(readAt(sparse, is[:size], s.file.offset), content.ReadPage(uint32(s.file.offset/int64(len(is)))+1, shouldBe)); err != nil {
			return false, err
		}
		if !bytes.Equal(is[:size], shouldBe[:size]) {
			return false, &audit.Difference{What: "its bytes differ from those of the replicas"}
		}
	}
	return false, nil
}

// unmark keeps the audit's own open of a file from making a cut read it, which would heal a difference in silence.
func (d *Directory) unmark(name string, file *os.File) {
	d.forgetOpen(name)
	if isOpen, _ := hasWriter(file); isOpen {
		d.addMark(name, markOpened)
	}
}

// judge decides about a path that differs, and reports whether the audit goes on with the next one. The difference counts only if it
// outlasts a cut, and no event explains it.
func (s *auditStep) judge(name string, difference *audit.Difference) (isDone bool, err error) {
	f, wanted := &s.file, s.index.entries[name].entry
	if !s.isRunning && s.Unanswered() != "" { // a cut would take the change for the program's
		return true, s.lose(name, difference)
	}
	if s.writers[name] != nil { // it may change without events, so each cut reads all of it unless it rests
		if info, err := s.root.Lstat(name); err != nil || stampOf(info) != s.notes[name].restsAt {
			return true, s.cut()
		}
	}
	if !s.isProven && (f.suspectedAt.IsZero() || f.suspect != wanted) || s.isMarked(name, markChanged) {
		f.suspect, f.suspectedAt = wanted, time.Now()
		if err := s.cut(); err != nil {
			return false, err
		}
		if now := s.index.entries[name].entry; now != wanted && now.kind == kindPlain && wanted.kind == kindPlain {
			f.offset, f.hasSkipped = f.offset+pageSize, true // a file that keeps changing must not hold the round up
		} else if now == wanted && s.isRunning {
			return false, audit.ErrLater
		}
		return false, nil
	}
	if !s.isProven && s.isRunning && time.Since(f.suspectedAt) < eventWait {
		return false, audit.ErrLater
	}
	known, standing := s.stamps.files[name], audit.Unaudited
	if f.isBegun && f.stamp == known.stamp {
		if standing = known.standing; wanted.kind == kindPlain && s.notes[name].restsAt != known.stamp && !s.notes[name].isAppended {
			standing = audit.Audited // no write has a stamp or a descriptor
		}
	}
	if !s.round.FileWins(filepath.Join(s.path, name), standing, difference) {
		s.distrust(name)
		return true, difference
	}
	return true, s.heal(wanted, name, difference)
}

// lose has the store win a difference.
func (s *auditStep) lose(name string, difference *audit.Difference) error {
	s.host.config.Audits.Count(s.key, filepath.Join(s.path, name), difference)
	s.distrust(name)
	return difference
}

// isMarked reports whether the next cut reads a path for one of some marks, or may.
func (d *Directory) isMarked(name string, with mark) bool {
	d.host.watches.Drain()
	d.mu.Lock()
	defer d.mu.Unlock()
	for marked, m := range d.marks {
		isRelated := marked == name || marked == "." || strings.HasPrefix(name, marked+"/") || d.index.entries[name].links != 0
		if isRelated && m&with != 0 {
			return true
		}
	}
	return false
}

// heal has a cut compare all of a path with the store, as if it had never seen it.
func (s *auditStep) heal(wanted entry, name string, difference *audit.Difference) error {
	delete(s.hashes, wanted.id)
	s.swapUnanswered(".") // no request can be told of an undo
	s.addMark(".", markNamed)
	s.addMark(name, markLost)
	err := s.cut()
	if _, isRefusal := errors.AsType[*Refusal](err); isRefusal || api.CodeOf(err) == api.CodeStateUnusable {
		return err // the file is set aside
	}
	loser := s.host.loserAt(s.path, name, wanted.size)
	if !wanted.kind.hasContent() {
		loser.Size = -1
	}
	var done func()
	loser.Before, done = pagesOf(s.files, wanted)
	defer done()
	if err == nil {
		loser.After, done = s.storedPages(wanted)
		defer done()
	}
	s.round.Healed(difference, loser)
	return err
}

// pagesOf returns the stored pages of an entry, or nil. The caller calls done when it has read them.
func pagesOf(files *keystate.Directory, e entry) (pages dbfile.Content, done func()) {
	if e.kind.hasContent() {
		if content, err := files.File(e.id); err == nil {
			return content, func() { _ = content.Close() }
		}
	}
	return nil, func() {}
}
