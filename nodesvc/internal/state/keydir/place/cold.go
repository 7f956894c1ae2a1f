package place

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
)

// ErrUnaudited says that a directory waits for its audit.
var ErrUnaudited = errors.New("it is not audited")

// SleptAt returns when a key's directory was last used, or the zero time if the node has none. That is the time of its stamps.
func (pl *Placer) SleptAt(slot api.Slot, key []byte) time.Time {
	for _, name := range [...]string{filestat.StampsName, ""} {
		if info, err := safedir.Trusted.Lstat(filepath.Join(pl.local.BaseOf(slot, key), name)); err == nil {
			return info.ModTime()
		}
	}
	return time.Time{}
}

// SetSleptAt changes that time. If it fails, the directory goes at another time.
func (pl *Placer) SetSleptAt(slot api.Slot, key []byte, at time.Time) {
	_ = safedir.Trusted.SetModified(filepath.Join(pl.local.BaseOf(slot, key), filestat.StampsName), at)
}

// Evict is Remove for the directory of a sleeping key that the node still serves. It reads each file from the disk and from the store,
// and changes nothing unless all are equal, except for excluded ones. It gives up when ctx ends.
func (pl *Placer) Evict(ctx context.Context, slot api.Slot, key []byte) error {
	p, err := pl.newPlacement(slot, key, Leftovers{})
	if err != nil {
		return err
	}
	defer p.close()
	if (&filestat.Stamps{Files: p.before}).Standing() != audit.Audited || pl.local.Config.Audits.Waits(p.tree.name) {
		return ErrUnaudited
	}
	p.verifier.cancelled = ctx.Done()
	if err := errors.Join(p.proveAll(ctx), ctx.Err()); err != nil {
		return err
	}
	// If the trash cannot take the tree, it goes file by file. After a crash, no stamp must say that these files should be there.
	err = filestat.IgnoreMissing(p.stamps.Truncate())
	return errors.Join(err, p.removeIf(err == nil))
}

// proveAll returns an error if the directory has anything that the store lacks, or has lost a file: the next wake or check reports that.
func (p *placement) proveAll(ctx context.Context) error {
	if p.tree.root != nil {
		if err := p.prove(ctx, "."); err != nil {
			return err
		}
	} else if _, err := safedir.Trusted.Lstat(p.tree.data); !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cannot open %s", p.tree.data)
	}
	for name, known := range p.before {
		if _, isProven := p.examined[name]; !isProven && known.Inode != 0 && !p.local.Config.Exclude.Have(name) {
			return fmt.Errorf("%q has vanished", name)
		}
	}
	return nil
}

func (p *placement) prove(ctx context.Context, dir string) error {
	entries, err := p.tree.root.List(dir)
	for i := 0; err == nil && i < len(entries); i++ {
		name := path.Join(dir, entries[i].Name())
		info := entries[i]
		wanted := p.stored.Index.Entries[name].Entry
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case p.local.Config.Exclude.Have(name), info.Mode()&(fs.ModeSocket|fs.ModeNamedPipe) != 0:
		case info.IsDir() && wanted.Kind == dirstore.KindDirectory:
			err = p.prove(ctx, name)
		case p.verifier.isStored(wanted, info):
			p.examined[name] = filestat.StampOf(info)
		default:
			return fmt.Errorf("%q differs from the store, or one of the two cannot be read", name)
		}
	}
	return err
}
