package keydir

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/audit"
)

// ErrUnaudited says that a directory waits for its audit.
var ErrUnaudited = errors.New("it is not audited")

// SleptAt returns when a key's directory was last used, or the zero time if the node has none. That is the time of its stamps.
func (h *Host) SleptAt(slot api.Slot, key []byte) time.Time {
	for _, name := range [...]string{stampsName, ""} {
		if info, err := safedir.Trusted.Lstat(filepath.Join(h.baseOf(slot, key), name)); err == nil {
			return info.ModTime()
		}
	}
	return time.Time{}
}

// SetSleptAt changes that time. If it fails, the directory goes at another time.
func (h *Host) SetSleptAt(slot api.Slot, key []byte, at time.Time) {
	_ = safedir.Trusted.SetModified(filepath.Join(h.baseOf(slot, key), stampsName), at)
}

// Evict is Remove for the directory of a sleeping key that the node still serves. It reads each file from the disk and from the store,
// and changes nothing unless all are equal, except for excluded ones. It gives up when ctx ends.
func (h *Host) Evict(ctx context.Context, slot api.Slot, key []byte) error {
	p, err := h.newPlacement(slot, key, Leftovers{})
	if err != nil {
		return err
	}
	defer p.close()
	if (&stamps{files: p.before}).standing() != audit.Audited || h.config.Audits.Waits(p.name) {
		return ErrUnaudited
	}
	p.cancelled = ctx.Done()
	if err := errors.Join(p.proveAll(ctx), ctx.Err()); err != nil {
		return err
	}
	// If the trash cannot take the tree, it goes file by file. After a crash, no stamp must say that these files should be there.
	err = ignoreMissing(p.stamps.truncate())
	return errors.Join(err, p.removeIf(err == nil))
}

// truncate removes all records. Unlike save, it works on a full disk.
func (s *stamps) truncate() error {
	file, err := safedir.Trusted.OpenFile(s.path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(file.Truncate(int64(len(s.header))), file.Close())
}

// proveAll returns an error if the directory has anything that the store lacks, or has lost a file: the next wake or check reports that.
func (p *placement) proveAll(ctx context.Context) error {
	if p.root != nil {
		if err := p.prove(ctx, "."); err != nil {
			return err
		}
	} else if _, err := safedir.Trusted.Lstat(p.data); !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cannot open %s", p.data)
	}
	for name, known := range p.before {
		if _, isProven := p.examined[name]; !isProven && known.inode != 0 && !p.host.config.Exclude.have(name) {
			return fmt.Errorf("%q has vanished", name)
		}
	}
	return nil
}

func (p *placement) prove(ctx context.Context, dir string) error {
	entries, err := p.root.List(dir)
	for i := 0; err == nil && i < len(entries); i++ {
		name, info := path.Join(dir, entries[i].Name()), entries[i]
		wanted := p.stored.index.entries[name].entry
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case p.host.config.Exclude.have(name), info.Mode()&(fs.ModeSocket|fs.ModeNamedPipe) != 0:
		case info.IsDir() && wanted.kind == kindDirectory:
			err = p.prove(ctx, name)
		case p.isStored(wanted, info):
			p.examined[name] = stampOf(info)
		default:
			return fmt.Errorf("%q differs from the store, or one of the two cannot be read", name)
		}
	}
	return err
}

func (p *placement) isStored(wanted entry, info fs.FileInfo) bool {
	if wanted.kind == kindLink {
		target, err := p.root.Readlink(wanted.path)
		return err == nil && p.host.storedTarget(p.data, target) == wanted.target
	}
	return wanted.kind.hasContent() && info.Mode().IsRegular() && info.Mode().Perm() == wanted.mode && p.hasBytes(wanted)
}
