package keydir

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/dirwatch"
	"github.com/stead-io/stead/nodesvc/sqlite/dbfile"
)

// With Config.Locate, one service has the directories of all keys. It cannot be paused or stopped for one of them, so it may write at
// any time: a cut does not wait for a file that grows, and a placement removes only what it has examined, and no file that is open.

// Service is the Program of a cut if one service has all directories.
type Service struct{}

// Signal implements Program.
func (Service) Signal(syscall.Signal) {}

// IsEnding implements Program.
func (Service) IsEnding() bool { return false }

// WasTerminated implements Program.
func (Service) WasTerminated() bool { return false }

// MayMap implements Program.
func (Service) MayMap(uint64, string) bool { return true }

// MayWriteMapped implements Program.
func (Service) MayWriteMapped(uint64, string) bool { return true }

func (h *Host) isShared() bool { return h.config.Locate != nil }

// WasPlaced reports whether the node has had the key's directory equal to the store, at some time.
func (h *Host) WasPlaced(slot api.Slot, key []byte) bool {
	return keyIn(filepath.Join(h.baseOf(slot, key), stampsName)) != ""
}

// Forget removes the stamps of a directory of which the store has nothing.
func (h *Host) Forget(slot api.Slot, key []byte) error { return safedir.RemoveAll(h.baseOf(slot, key)) }

// Resume is Place for a directory that only the service has changed since it was last equal to the store. The next cut has these
// changes. If the store has changed meanwhile, or the disk has changed a file, the error is ErrOutdated.
func (h *Host) Resume(slot api.Slot, key []byte) (*Directory, error) {
	return h.open(slot, key, func(p *placement) error {
		if p.before["."].tag != p.stored.index.tag {
			return ErrOutdated
		}
		for name, known := range p.before {
			if e, isStored := p.stored.index.entries[name]; isStored {
				if p.isRotten(e.entry, known) {
					return ErrOutdated
				} else if !known.isExact && e.kind == kindPlain {
					known.size = sizeUnread
				}
				p.stamps.files[name] = known
			}
		}
		if p.stored.Exists() {
			return nil
		}
		return errors.Join(makeOwn(p.base), p.stamps.save())
	})
}

// Touch has the next cut read a path that was written before the directory was watched.
func (d *Directory) Touch(name string) { d.note(".", name, dirwatch.Written) }

// Version returns the version of the key's index in the store, as of the last cut. It is 0 if the store has no directory.
func (d *Directory) Version() uint64 { return d.index.version }

// unfinished returns where a file is written before it gets its name.
func (p *placement) unfinished() string {
	if !p.host.isShared() {
		return filepath.Join(p.base, "unfinished")
	}
	_ = makeOwn(p.host.config.Scratch) // it vanishes with the root; after an error, the write fails
	return filepath.Join(p.host.config.Scratch, rand.Text())
}

// move renames a file. To another mount it copies the file, and removes it once the copy is durable and the file has not changed.
func move(dir *safedir.Dir, from, to string) error {
	if err := dir.Rename(from, safedir.Trusted, to); !errors.Is(err, syscall.EXDEV) {
		return err
	}
	source, err := dir.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	before, err := source.Stat()
	if err != nil {
		return err
	}
	target, err := safedir.Trusted.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if _, err = io.Copy(target, source); errors.Is(err, syscall.EIO) { // the copy has what the disk still gives
		err = nil
	}
	err = errors.Join(err, target.Sync(), target.Close(), dbfile.Sync(filepath.Dir(to)))
	if now, statErr := dir.Lstat(from); err == nil && statErr == nil && stampOf(now) != stampOf(before) {
		err = errors.New("the service has written it meanwhile")
	}
	if err != nil {
		return errors.Join(err, safedir.Trusted.Remove(to))
	}
	return ignoreMissing(dir.Remove(from))
}

// remove removes a path that was examined, with what was examined in it.
func (p *placement) remove(dir *safedir.Dir, name string) error {
	if p.host.isShared() {
		return ignoreMissing(dir.Remove(name))
	}
	return p.host.config.Trash.Discard(dir, name, p.key)
}

// checkClosed returns a Refusal if the service has a file open for writing. After its removal, these writes would be lost unseen.
func (p *placement) checkClosed(name string) error {
	if !p.host.isShared() {
		return nil
	}
	file, err := p.root.Open(name)
	if err != nil {
		return nil // what follows fails, too, or keeps the bytes
	}
	defer file.Close()
	if isOpen, _ := hasWriter(file); isOpen {
		return &Refusal{name, errors.New("the service has it open for writing, and the replicas have other content"),
			"have the service close its files before it responds, and restart it"}
	}
	return nil
}

// checkUnwritten returns an error if the service has written a file since it was examined, or was found missing. The next
// placement sets it aside.
func (p *placement) checkUnwritten(e entry) error {
	info, err := p.root.Lstat(e.path)
	if err != nil {
		return ignoreMissing(err)
	}
	return p.checkUnwrittenAt(e, info)
}

// checkUnwrittenAt is checkUnwritten for the moment of an earlier look at the file.
func (p *placement) checkUnwrittenAt(e entry, info fs.FileInfo) error {
	if !p.host.isShared() || !e.kind.hasContent() || e.links != 0 {
		return nil
	}
	now, then := stampOf(info), p.examined[e.path]
	isSame := now.inode == then.inode && now.size == then.size && now.written == then.written
	if e.kind == kindDatabase { // the placement's own checkpoint changes the stamp, too
		isSame = databaseStamp(p.root, e.path).logSize == 0 && (isSame || now.inode == then.inode && p.isEqual(e))
	}
	if !isSame {
		return fmt.Errorf("the service has written %s meanwhile", e.path)
	}
	return nil
}

// removeRight removes the paths that are equal to the store, which are all that is left.
func (p *placement) removeRight() error {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(p.stamps.files)), func(name string) bool { return name == "." })
	for _, name := range slices.Backward(names) {
		if e := p.stored.index.entries[name].entry; e.kind.hasContent() {
			if err := cmp.Or(p.checkClosed(name), p.checkUnwritten(e)); err != nil {
				return err
			}
		}
		if err := p.remove(p.root, name); err != nil {
			return err
		}
	}
	return p.remove(safedir.Trusted, p.data)
}
