package place

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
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

// guard finds or makes that file, and notes in the stamps whether there is one.
type guard struct {
	local  *localdirs.Set
	tree   *tree
	stored *dirstore.Stored
	stamps *filestat.Stamps
	number *atomic.Uint64 // of the last guard on this node that was listed first

	path   string // empty: there is none
	isLost bool
}

// find returns the path of the guard or "", and whether it is listed before the directory.
func (g *guard) find() (guard string, isFirst bool, err error) {
	base, err := safedir.Trusted.OpenDir(g.tree.base)
	if err != nil {
		return "", false, filestat.IgnoreMissing(err)
	}
	defer base.Close()
	names, err := base.Readdirnames(0)
	i := slices.IndexFunc(names, func(name string) bool { return strings.HasPrefix(name, guardPrefix) })
	if i < 0 {
		return "", false, filestat.IgnoreMissing(err)
	}
	return filepath.Join(g.tree.base, names[i]), i < slices.Index(names, localdirs.DataName), nil
}

// read notes the guard that the directory has, if any.
func (g *guard) read(before map[string]filestat.Stamped) {
	guard, _, err := g.find()
	g.set(guard)
	root, hasStamps := before["."]
	shouldExist := root.Size == guardedSize || !hasStamps // the stamps may have gone next
	g.isLost = err == nil && guard == "" && shouldExist && g.tree.root != nil
}

func (g *guard) set(guard string) {
	g.path = guard
	root := filestat.Stamped{Tag: g.stored.Index.Tag, IsExact: true}
	if guard != "" {
		root.Size = guardedSize
	}
	g.stamps.Files["."] = root
}

// makeDirectories makes the key's directory, the one for its stamps, and its guard.
func (g *guard) makeDirectories() error {
	if err := localdirs.MakeOwn(g.tree.base); err != nil {
		return err
	}
	if g.local.IsShared() {
		return os.MkdirAll(g.tree.data, 0o755) // a web server beside the service may have to read it
	}
	if g.path != "" {
		return localdirs.MakeOwn(g.tree.data)
	}
	number := g.number.Load()
	g.replace(number) // before the directory, because XFS and Btrfs list in the order of creation
	if err := localdirs.MakeOwn(g.tree.data); err != nil {
		return err
	}
	for i := 0; i < guardTries && g.path != ""; i++ {
		if _, isFirst, _ := g.find(); isFirst {
			g.number.Store(number)
			break
		}
		number++
		g.replace(number)
	}
	return nil
}

// replace leaves the directory without a guard if the disk has no room for one, so that the key can still be read.
func (g *guard) replace(number uint64) {
	if g.path != "" && safedir.Trusted.Remove(g.path) != nil {
		return
	}
	guard := filepath.Join(g.tree.base, fmt.Sprint(guardPrefix, number))
	file, err := safedir.Trusted.OpenFile(guard, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		g.set("")
		return
	}
	_ = file.Close()                                        // nothing was written
	_ = safedir.Trusted.SetModified(guard, time.Unix(1, 0)) // otherwise it still guards against rm
	g.set(guard)
}

// newGuarded is newPlacement for a directory that is about to be used. If its guard has gone, a removal may still be at work in the tree,
// so the tree is moved away first. So is the tree of a life that has ended.
func (pl *Placer) newGuarded(slot api.Slot, key []byte) (*placement, error) {
	p, err := pl.newPlacement(slot, key, Leftovers{})
	if err != nil || !p.guard.isLost && !p.hasEnded {
		return p, err
	}
	defer p.close()
	if p.before["."].Size == guardedSize && !p.hasEnded {
		pl.local.ReportVanished(p.tree.data, ".", localdirs.ErrUnguarded.Error())
	}
	if err := p.removeAll(); err != nil {
		return nil, err
	}
	return pl.newPlacement(slot, key, Leftovers{})
}
