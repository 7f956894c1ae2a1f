package place

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
)

// With localdirs.Config.Locate, one service has the directories of all keys. It cannot be paused or stopped for one of them, so it may write at
// any time: a placement removes only what it has examined, and no file that is open.

// WasPlaced reports whether the node has had the key's directory equal to the store, at some time.
func (pl *Placer) WasPlaced(slot api.Slot, key []byte) bool {
	return filestat.KeyIn(filepath.Join(pl.local.BaseOf(slot, key), filestat.StampsName)) != ""
}

// Forget removes the stamps of a directory of which the store has nothing.
func (pl *Placer) Forget(slot api.Slot, key []byte) error {
	return safedir.RemoveAll(pl.local.BaseOf(slot, key))
}

func (p *placement) resume() error {
	if p.before["."].Tag != p.stored.Index.Tag {
		return localdirs.ErrOutdated
	}
	for name, known := range p.before {
		e, isStored := p.stored.Index.Entries[name]
		if !isStored {
			continue
		}
		if p.verifier.isRotten(e.Entry, known) {
			return localdirs.ErrOutdated
		}
		if !known.IsExact && e.Kind == dirstore.KindPlain {
			known.Size = filestat.SizeUnread
		}
		p.stamps.Files[name] = known
	}
	if p.stored.Exists() {
		return nil
	}
	return errors.Join(localdirs.MakeOwn(p.tree.base), p.stamps.Save())
}

// checkUnwritten returns an error if the service has written a file since it was examined, or was found missing. The next
// placement sets it aside.
func (p *placement) checkUnwritten(e dirstore.Entry) error {
	info, err := p.tree.root.Lstat(e.Path)
	if err != nil {
		return filestat.IgnoreMissing(err)
	}
	return p.checkUnwrittenAt(e, info)
}

// checkUnwrittenAt is checkUnwritten for the moment of an earlier look at the file.
func (p *placement) checkUnwrittenAt(e dirstore.Entry, info fs.FileInfo) error {
	if !p.local.IsShared() || !e.Kind.HasContent() || e.Links != 0 {
		return nil
	}
	now := filestat.StampOf(info)
	then := p.examined[e.Path]
	isSame := now.Inode == then.Inode && now.Size == then.Size && now.Written == then.Written
	if e.Kind == dirstore.KindDatabase { // the placement's own checkpoint changes the stamp, too
		hasLog := filestat.DatabaseStamp(p.tree.root, e.Path).LogSize > 0
		isSame = !hasLog && now.Inode == then.Inode && (isSame || p.verifier.isEqual(e))
	}
	if !isSame {
		return fmt.Errorf("the service has written %s meanwhile", e.Path)
	}
	return nil
}

// removeRight removes the paths that are equal to the store, which are all that is left.
func (p *placement) removeRight() error {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(p.stamps.Files)), func(name string) bool { return name == "." })
	for _, name := range slices.Backward(names) {
		if e := p.stored.Index.Entries[name].Entry; e.Kind.HasContent() {
			if err := cmp.Or(p.tree.checkClosed(name), p.checkUnwritten(e)); err != nil {
				return err
			}
		}
		if err := p.tree.remove(p.tree.root, name); err != nil {
			return err
		}
	}
	return p.tree.remove(safedir.Trusted, p.tree.data)
}
