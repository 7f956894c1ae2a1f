package outside

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"syscall"

	"github.com/stead-io/stead/internal/dirtar"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/internal/xattr"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/rewrite"
)

// Pass says how the changes of one pass of a cut are copied.
type Pass struct {
	// HasEnded says that the program has. The pass then looks at every file, and waits for none.
	HasEnded bool
	// MayPostpone says that an unsafe request is in the program, and no response waits. A new file that is open then waits too, so that
	// each cut during an upload does not compare all that has arrived.
	MayPostpone bool
	// Rewrites decides about the files that are open for writing.
	Rewrites rewrite.Cut
	// MayGrow returns an error unless the copies can grow by so many bytes.
	MayGrow func(bytes int64) error
	// CheckWanted returns an error if the pass has to end.
	CheckWanted func() error
}

// Result says whether a cut needs another pass.
type Result struct {
	IsChanged bool
	IsWaiting bool // for a file that is half written
	// Halves are the copies that the pass has replaced with what may be half of a file. They count also after an error.
	Halves []string
}

// pass is a Pass in progress.
type pass struct {
	files  *Files
	tree   *tree // of these
	how    Pass
	result Result
	due    map[string]sighting // files and links that may differ from their copies
	growth int64               // of the copies, in bytes, if these have the sizes that were seen
}

type sighting struct {
	info fs.FileInfo
	mark mark
}

// Copy gives the key's directory what has changed in the upper one before the call. After an error, the next call has these changes too.
func (f *Files) Copy(how Pass) (Result, error) {
	marks := f.takeMarks()
	for name := range f.polled {
		marks[name] |= markPolled
	}
	for name := range f.writers {
		marks[name] |= markPolled
	}
	if how.HasEnded || !f.follower.HasWriteEvents {
		marks["."] |= markBelow
	}
	if len(marks) == 0 {
		return Result{}, nil
	}
	p := &pass{files: f, tree: &f.tree, how: how, due: make(map[string]sighting)}
	err := p.run(marks)
	if err != nil {
		for name, m := range marks {
			f.addMark(name, m)
		}
		for name, found := range p.due {
			f.addMark(name, found.mark|markNew)
		}
	}
	return p.result, err
}

// run finds all that is due before it copies anything, because a file of any size can appear at once.
func (p *pass) run(marks map[string]mark) error {
	before := p.tree.keptBytes.Load()
	if m := marks["."]; m != 0 {
		if err := p.list(p.tree.nodes["."], m); err != nil {
			return err
		}
		p.files.isListed = true
	}
	for _, name := range slices.Sorted(maps.Keys(marks)) { // a directory before what is in it
		if err := p.seeMarked(name, marks[name]); err != nil {
			return err
		}
	}
	p.growth = p.tree.keptBytes.Load() - before + p.dueBytes()
	if err := p.how.MayGrow(p.growth); err != nil {
		return err
	}
	for name, found := range p.due {
		if err := p.explain(name, found, p.copy(name, found)); err != nil {
			return err
		}
	}
	return nil
}

func (p *pass) dueBytes() (bytes int64) {
	const sizeMax = 1 << 43 // so that no sum overflows
	for name, found := range p.due {
		bytes += min(found.info.Size(), sizeMax)
		if n := p.tree.nodes[name]; n != nil {
			bytes -= n.stamp.Size
		}
	}
	return bytes
}

func (p *pass) seeMarked(name string, m mark) error {
	dir := p.tree.parentOf(name)
	if name == "." || dir == nil {
		delete(p.files.writers, name)
		return nil
	}
	info, err := p.files.upper.Lstat(name)
	if err != nil && !hasGone(err) {
		return p.refusal(name, err)
	}
	if info != nil && marksDatabase(name) && !dir.isDatabase.Load() {
		p.lookAgain(dir.name, markBelow)
	}
	return p.see(dir, name, info, m)
}

// see deals with what a directory has at a path. That is nothing if info is nil.
func (p *pass) see(dir *node, name string, info fs.FileInfo, m mark) error {
	if info != nil {
		if err := p.seeDeletion(dir, name, info); err != nil {
			return err
		}
	}
	if info == nil {
		delete(p.files.ofProcesses, name)
	} else if !p.files.image.wants(dir, name, info) || p.isOfProcess(dir, name, info, m|p.due[name].mark) {
		info = nil
	}
	if info == nil || !info.Mode().IsRegular() {
		delete(p.files.writers, name)
	}
	if n := p.tree.nodes[name]; n != nil && (info == nil || info.Mode().Type() != n.kind) {
		if err := p.remove(n); err != nil {
			return err
		}
	}
	switch n := p.tree.nodes[name]; {
	case info == nil:
		return nil
	case len(name) > dirstore.OutsidePathMax:
		return p.explain(name, sighting{info, m}, errTooLong)
	case len(p.tree.nodes)+len(p.due) > dirstore.FilesMax:
		return p.refusal(name, errTooMany)
	case info.IsDir():
		return p.seeDirectory(dir, name, info, m)
	case n == nil && p.isNewData(dir, name, info, m), n != nil && n.mayDiffer(info, m), p.files.writers[name] != nil:
		p.due[name] = sighting{info, m | p.due[name].mark}
	}
	return p.how.CheckWanted()
}

// isNewData reports whether a file that has no copy gets one.
func (p *pass) isNewData(dir *node, name string, info fs.FileInfo, m mark) bool {
	_, suffix := dirstore.SplitBeside(name)
	isIdleJournal := suffix != "" && info.Size() == 0
	isLate := m&markNew != 0 || p.isLate(info)
	isImages := !dir.isOpaque && !p.files.marked[name] && p.files.image.has(name, info)
	return (isLate || dir.isWhole) && !isIdleJournal && !isImages
}

// isLate reports whether a file has changed since the program became ready.
func (p *pass) isLate(info fs.FileInfo) bool { return filestat.StampOf(info).Changed >= p.files.since }

func (n *node) mayDiffer(info fs.FileInfo, m mark) bool {
	return m&^(markPolled|markBelow) != 0 || filestat.StampOf(info) != n.stamp || !n.isSettled
}

func (p *pass) seeDirectory(parent *node, name string, info fs.FileInfo, m mark) error {
	dir := p.tree.nodes[name]
	if dir == nil {
		dir = p.tree.add(parent, name, fs.ModeDir)
	}
	isOther := dir.stamp.Inode != filestat.StampOf(info).Inode
	if isOther {
		m |= markBelow
	}
	if isOther && p.files.isListed { // its event may be lost
		m |= markNew
	}
	lacksEvents := (!p.files.isListed || parent.watch == nil) && p.isLate(info)
	mayDiffer := dir.mode != dirtar.KeptMode(info.Mode()) || m&markWritten != 0 || lacksEvents
	dir.stamp.Inode, dir.mode = filestat.StampOf(info).Inode, dirtar.KeptMode(info.Mode())
	dir.isOpaque = parent.isOpaque || p.files.marked[name]
	dir.isWhole = dir.isWhole || parent.isWhole || dir.isOpaque
	dir.isDatabase.Store(dir.isDatabase.Load() || parent.isDatabase.Load())
	if dir.isKept && mayDiffer || !dir.isKept && p.isNewDirectory(dir, info, m) {
		if err := p.keepDirectory(dir); err != nil {
			return p.explain(name, sighting{info, m}, err)
		}
	}
	if dir.isPassing() || m&(markBelow|markPolled) == 0 {
		return nil
	}
	return p.explain(name, sighting{info, m}, p.list(dir, m))
}

// isNewDirectory reports whether a directory gets a copy even if it is empty.
func (p *pass) isNewDirectory(dir *node, info fs.FileInfo, m mark) bool {
	if dir.isWhole {
		return true
	}
	if dir.isPassing() || dir.hasOnlySessions() || p.files.image.leadsToCovered(dir.name) {
		return false
	}
	isLate := m&markNew != 0 || p.isLate(info) && filestat.BornAt(p.files.upper, dir.name) >= p.files.since
	return isLate && p.files.image.At(dir.name) == nil
}

// list sees all that a directory has, and has had.
func (p *pass) list(dir *node, m mark) error {
	file, err := p.files.upper.OpenDir(dir.name)
	if err != nil {
		return err
	}
	p.files.watch(dir, file)
	entries, err := safedir.List(file)
	if err := errors.Join(err, file.Close()); err != nil {
		return err
	}
	if databaseMarkIn(dir.name, entries) != "" && !dir.isDatabase.Swap(true) {
		m |= markBelow
	}
	gone := maps.Clone(dir.inside)
	for _, info := range entries {
		name := path.Join(dir.name, info.Name())
		delete(gone, name)
		if err := p.see(dir, name, info, m&(markBelow|markNew)); err != nil {
			return err
		}
	}
	for _, n := range gone {
		if err := p.remove(n); err != nil {
			return err
		}
	}
	return nil
}

// remove deletes the copy of a path that has gone.
func (p *pass) remove(n *node) error {
	if n.isKept {
		p.result.IsChanged = true
		if err := p.files.follower.Data.RemoveAll(context.Background(), copyOf(n.name)); err != nil {
			return err
		}
	}
	p.tree.forget(n, func(gone *node) {
		p.files.unwatch(gone)
		if !p.files.isListed && gone.mayBeConverted() { // into any of the files that the start has written
			p.lookAgain(".", markBelow|markNew)
		}
	})
	return nil
}

// lookAgain has the cut make another pass for a path.
func (p *pass) lookAgain(name string, m mark) {
	p.files.addMark(name, m)
	p.result.IsChanged = true
}

var (
	errTooLong = fmt.Errorf("its path has more than %d bytes", dirstore.OutsidePathMax)
	errTooMany = fmt.Errorf("the program has more than %d files and directories outside of its volumes", dirstore.FilesMax)
)

// explain returns the error of the cut for that of a path. What only the start has written is no reason to fail a request.
func (p *pass) explain(name string, found sighting, err error) error {
	_, isRefusal := errors.AsType[*localdirs.Refusal](err)
	isUnreadable := errors.Is(err, fs.ErrPermission) || err == errTooLong || err == xattr.ErrTooLarge
	switch {
	case err == nil || isRefusal:
		return err
	case hasGone(err) && !p.how.HasEnded:
		p.lookAgain(name, found.mark|markPolled)
		return nil
	case isUnreadable && !p.isLate(found.info):
		return nil
	case isUnreadable:
		return p.refusal(name, err)
	default:
		return err
	}
}

func (p *pass) refusal(name string, reason error) error {
	return &localdirs.Refusal{Path: copyOf(name), Reason: reason, Remedy: "change that, or leave it out with --exclude"}
}

// hasGone reports whether an error says that the program has removed or replaced a path since it was seen.
func hasGone(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, syscall.ELOOP) || errors.Is(err, safedir.ErrIrregular)
}
