package place

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
)

// The guard is an empty file beside a key's directory. It is both listed and sorted before the directory, and it is older than every
// file. So a removal that begins above the directory takes the guard first, however slow it is. No program has a reason to touch it.
const (
	guardPrefix = "a-guard."
	// guardTries is how many names are tried. ext4 lists by a hash of the name, which differs between file systems.
	guardTries = 1000
	// guardedSize is the size in the stamp of "." if the directory had a guard. Earlier versions make none.
	guardedSize = 1
)

// findGuard returns the path of the guard or "", and whether it is listed before the directory.
func (p *placement) findGuard() (guard string, isFirst bool, err error) {
	base, err := safedir.Trusted.OpenDir(p.base)
	if err != nil {
		return "", false, filestat.IgnoreMissing(err)
	}
	defer base.Close()
	names, err := base.Readdirnames(0)
	i := slices.IndexFunc(names, func(name string) bool { return strings.HasPrefix(name, guardPrefix) })
	if i < 0 {
		return "", false, filestat.IgnoreMissing(err)
	}
	return filepath.Join(p.base, names[i]), i < slices.Index(names, localdirs.DataName), nil
}

// readGuard notes the guard that the directory has, if any.
func (p *placement) readGuard() {
	guard, _, err := p.findGuard()
	p.setGuard(guard)
	root, hasStamps := p.before["."]
	shouldExist := root.Size == guardedSize || !hasStamps // the stamps may have gone next
	p.hasLostGuard = err == nil && guard == "" && shouldExist && p.root != nil
}

func (p *placement) setGuard(guard string) {
	p.guard = guard
	root := filestat.Stamped{Tag: p.stored.Index.Tag, IsExact: true}
	if guard != "" {
		root.Size = guardedSize
	}
	p.stamps.Files["."] = root
}

// makeDirectories makes the key's directory, the one for its stamps, and its guard.
func (p *placement) makeDirectories() error {
	if err := localdirs.MakeOwn(p.base); err != nil {
		return err
	}
	if p.local.IsShared() {
		return os.MkdirAll(p.data, 0o755) // a web server beside the service may have to read it
	}
	if p.guard != "" {
		return localdirs.MakeOwn(p.data)
	}
	number := p.placer.guardNumber.Load()
	p.replaceGuard(number) // before the directory, because XFS and Btrfs list in the order of creation
	if err := localdirs.MakeOwn(p.data); err != nil {
		return err
	}
	for i := 0; i < guardTries && p.guard != ""; i++ {
		if _, isFirst, _ := p.findGuard(); isFirst {
			p.placer.guardNumber.Store(number)
			break
		}
		number++
		p.replaceGuard(number)
	}
	return nil
}

// replaceGuard leaves the directory without a guard if the disk has no room for one, so that the key can still be read.
func (p *placement) replaceGuard(number uint64) {
	if p.guard != "" && safedir.Trusted.Remove(p.guard) != nil {
		return
	}
	guard := filepath.Join(p.base, fmt.Sprint(guardPrefix, number))
	file, err := safedir.Trusted.OpenFile(guard, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		p.setGuard("")
		return
	}
	_ = file.Close()                                        // nothing was written
	_ = safedir.Trusted.SetModified(guard, time.Unix(1, 0)) // otherwise it still guards against rm
	p.setGuard(guard)
}

// newGuarded is newPlacement for a directory that is about to be used. If its guard has gone, a removal may still be at work in the tree,
// so the tree is moved away first. So is the tree of a life that has ended.
func (pl *Placer) newGuarded(slot api.Slot, key []byte) (*placement, error) {
	p, err := pl.newPlacement(slot, key, Leftovers{})
	if err != nil || !p.hasLostGuard && !p.hasEnded {
		return p, err
	}
	defer p.close()
	if p.before["."].Size == guardedSize && !p.hasEnded {
		pl.local.ReportVanished(p.data, ".", localdirs.ErrUnguarded.Error())
	}
	if err := p.removeAll(); err != nil {
		return nil, err
	}
	return pl.newPlacement(slot, key, Leftovers{})
}
