package keydir

import (
	"errors"
	"io/fs"
	"os"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/state/dirwatch"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// tree is an open directory on the disk, with the watches of all directories in it.
type tree struct {
	host   *Host
	events *events

	slot     api.Slot
	key      []byte
	path     string
	root     *safedir.Dir
	rootInfo fs.FileInfo
	guard    string // its path; empty: there is none
	watches  map[string]*dirwatch.Watch
	// recall returns what the last listing of all files has said of one, or nil. It is nil unless that was made while no program ran.
	recall func(name string) fs.FileInfo
}

func (t *tree) name() keystate.Name { return keystate.Name{Slot: t.slot, Key: t.key} }

// watch begins to watch a directory, and returns it open. What is listed afterwards is complete, or has events.
func (t *tree) watch(name string) (*os.File, error) {
	dir, err := t.root.OpenDir(name)
	if err != nil {
		return nil, err
	}
	watch, err := t.host.watches.Add(dir, func(entry string, op dirwatch.Op) { t.events.note(name, entry, op) })
	if err != nil {
		_ = dir.Close()
		return nil, err
	}
	t.host.watches.Remove(t.watches[name])
	t.watches[name] = watch
	return dir, nil
}

func (t *tree) unwatch(name string) {
	t.host.watches.Remove(t.watches[name])
	delete(t.watches, name)
}

// open opens the regular file that a pass has seen.
func (t *tree) open(name string, seen fs.FileInfo) (*os.File, fs.FileInfo, error) {
	file, err := filestat.OpenUnseen(t.root, name)
	if err != nil {
		return nil, nil, err
	}
	t.events.forgetOpen(name)
	info, err := file.Stat()
	if err != nil || !safedir.SameFile(info, seen) {
		return nil, nil, errors.Join(fs.ErrNotExist, file.Close())
	}
	return file, info, nil
}

func (t *tree) beginsWithZero(name string) bool {
	file, err := t.root.Open(name)
	if err != nil {
		return false
	}
	defer file.Close()
	t.events.forgetOpen(name)
	var first [1]byte
	return filestat.ReadAt(file, first[:], 0) == nil && first[0] == 0
}

// checkPlace returns a localdirs.Refusal if the directory or its guard is gone. A cut calls it after its last read, so none of its deletions
// is that of a removal which has taken the guard first.
func (t *tree) checkPlace() error {
	var refusal *localdirs.Refusal
	switch {
	case !t.isInPlace():
		refusal = &localdirs.Refusal{Path: ".", Reason: ErrReplaced, Remedy: "change only what is in it"}
	case !t.isGuarded():
		refusal = &localdirs.Refusal{Path: ".", Reason: localdirs.ErrUnguarded, Remedy: "keep cleanup jobs out of the node's data directory"}
	default:
		return nil
	}
	if !t.host.Local.IsShared() {
		t.host.Local.ReportVanished(t.path, ".", refusal.Reason.Error())
	}
	return refusal
}

func (t *tree) isGuarded() bool {
	if t.guard == "" {
		return true
	}
	_, err := safedir.Trusted.Lstat(t.guard)
	return !errors.Is(err, fs.ErrNotExist)
}

func (t *tree) isInPlace() bool {
	now, err := safedir.Trusted.Lstat(t.path)
	return err == nil && safedir.SameFile(now, t.rootInfo)
}
