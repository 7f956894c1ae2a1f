package outside

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/rewrite"
)

// copy brings the copy of a file or link up to date.
func (p *pass) copy(name string, found sighting) error {
	if p.tree.parentOf(name) == nil { // its directory has gone since
		return nil
	}
	if found.info.Mode().IsRegular() {
		return p.copyFile(name, found.mark)
	}
	n, err := p.keep(name, fs.ModeSymlink)
	if err != nil {
		return err
	}
	differs, err := equalizeLink(p.files.upper, name, p.files.follower.Data, copyOf(name))
	if err == nil {
		p.result.IsChanged = p.result.IsChanged || differs
		p.tree.noteCopy(n, filestat.StampOf(found.info))
		n.isSettled = true
	}
	return err
}

func (p *pass) copyFile(name string, m mark) error {
	file, err := filestat.OpenUnseen(p.files.upper, name)
	if err != nil {
		return err
	}
	defer file.Close()
	p.files.forgetOpen(name)
	isOpen, err := filestat.HasWriter(file)
	info, statErr := file.Stat()
	if err := errors.Join(err, statErr); err != nil {
		return err
	}
	n, stamp := p.tree.nodes[name], filestat.StampOf(info)
	isWritten := n == nil || stamp != n.stamp || m&markWritten != 0
	w := p.files.writers[name]
	isAsBefore := isOpen == (w != nil) && m&markClosed == 0 && (w == nil || !w.IsHalf())
	if !isWritten && n.isSettled && isAsBefore {
		return nil
	}
	if n == nil && isOpen && p.how.MayPostpone && w == nil && p.wholeSize(name) == 0 {
		p.files.addMark(name, m|markNew)
		return nil
	}
	switch p.judgeWriter(name, file, rewrite.File{Stamp: stamp, IsOpen: isOpen}, m) {
	case rewrite.Wait:
		p.result.IsWaiting = true
		return nil
	case rewrite.Leave:
		return nil
	case rewrite.Retain:
		p.result.Halves = append(p.result.Halves, copyOf(name))
	}
	p.result.IsChanged = p.result.IsChanged || isWritten
	return p.takeFile(name, file, info, isOpen)
}

// takeFile makes the copy of a file equal to it.
func (p *pass) takeFile(name string, file *os.File, info fs.FileInfo, isOpen bool) error {
	stamp := filestat.StampOf(info)
	if err := p.checkSize(name, stamp.Size); err != nil {
		return err
	}
	n, err := p.keep(name, 0)
	if err != nil {
		return err
	}
	isSettled := p.settles(file, stamp, isOpen)
	differs, err := equalizeFile(file, info, p.files.follower.Data, copyOf(name), p.how.CheckWanted)
	if err != nil {
		return err
	}
	p.result.IsChanged = p.result.IsChanged || differs
	p.tree.noteCopy(n, stamp)
	n.isSettled = isSettled
	delete(p.files.polled, name)
	if isOpen || filestat.NamesOf(info) > 1 { // a write to a mapping has no event, and one by another name has none for this name
		p.files.polled[name] = true
	}
	return nil
}

// checkSize asks again for a file that has grown since the pass has seen it.
func (p *pass) checkSize(name string, size int64) error {
	if more := size - p.due[name].info.Size(); more > 0 {
		return p.how.MayGrow(p.growth + more)
	}
	return nil
}

// settles reports whether each later write to a file will change its stamp. One to a mapping does so only if its page is on the disk.
func (p *pass) settles(file *os.File, stamp filestat.Stamp, isOpen bool) bool {
	if time.Since(time.Unix(0, stamp.Changed)) <= filestat.RestAfter {
		return false
	}
	return !isOpen || stamp.Size >= filestat.RestSizeMin && p.files.follower.StampsMappings() && filestat.SyncData(file) == nil
}

// keep returns the node of a file or link that is about to be copied. A new one brings along what belongs to it.
func (p *pass) keep(name string, kind fs.FileMode) (*node, error) {
	if n := p.tree.nodes[name]; n != nil {
		return n, nil
	}
	dir := p.tree.parentOf(name)
	if !dir.isKept {
		if err := p.keepDirectory(dir); err != nil {
			return nil, err
		}
	}
	if err := p.files.follower.Data.RemoveAll(context.Background(), copyOf(name)); err != nil { // an import may have put anything there
		return nil, err
	}
	base, _ := dirstore.SplitBeside(name)
	for _, suffix := range dbpath.Suffixes { // SQLite's log is of no use without its database, which the start may have made
		if _, err := p.files.upper.Lstat(base + suffix); err == nil && base+suffix != name && p.tree.nodes[base+suffix] == nil {
			p.lookAgain(base+suffix, markNew)
		}
	}
	n := p.tree.add(dir, name, kind)
	p.tree.noteCopy(n, filestat.Stamp{}) // so that a part of a copy goes with its file
	return n, nil
}

// keepDirectory gives a directory and those above it their copies.
func (p *pass) keepDirectory(dir *node) error {
	if dir.parent == nil {
		if err := (Copies{Data: p.files.follower.Data}).noteImage(p.files.image.ID); err != nil {
			return err
		}
	} else if !dir.parent.isKept {
		if err := p.keepDirectory(dir.parent); err != nil {
			return err
		}
	}
	err := equalizeDirectory(p.files.upper, dir.name, dir.mode, p.files.follower.Data, copyOf(dir.name))
	if errors.Is(err, fs.ErrPermission) { // the listing decides what becomes of a directory that cannot be read
		err = nil
	}
	if err != nil {
		return err
	}
	p.tree.noteCopy(dir, dir.stamp)
	if !dir.isWhole && p.files.isProgramsOwn(dir) {
		dir.isWhole = true
		p.lookAgain(dir.name, markBelow)
	}
	return nil
}

// isProgramsOwn reports whether a directory is kept as a whole, if anything in it is.
func (f *Files) isProgramsOwn(dir *node) bool {
	return dir.parent != nil && (dir.isDatabase.Load() || f.image.IsVacant(dir.name))
}
