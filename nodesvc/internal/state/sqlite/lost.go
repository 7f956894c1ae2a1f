package sqlite

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/filewarnings"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// isUnreadable reports whether the disk has failed for a file of the database at a path.
func isUnreadable(err error, path string) bool {
	failure, isOfFile := errors.AsType[*fs.PathError](err)
	return isOfFile && failure.Err == syscall.EIO && strings.HasPrefix(failure.Path, path)
}

// replaceUnreadable sets a database aside that cannot be read, and so not be repaired in place, and writes another file.
func (d *database) replaceUnreadable(content *keystate.Database, cause error) error {
	r := d.replicator
	e, _ := d.entry()
	orphans := r.findOrphans(func(yield func(keystate.Name, entry) bool) { yield(d.name, e) })
	if err := d.moveAside(d.path, cause.Error()); err != nil {
		r.warnInPlace(d.path, fmt.Sprintf("%v, and it cannot be set aside: %v", cause, err), "check the disk, and stop this node")
		return cause
	}
	r.mu.Lock()
	r.orphans = append(r.orphans, orphans...)
	r.mu.Unlock()
	return d.create(content, pageSet{all: true})
}

// moveAside renames the damaged files at a path without reading them, and tells the operator.
func (d *database) moveAside(path, reason string) error {
	r, loss := d.replicator, d.loss(api.FileDamaged, reason, remedyDamage)
	loss.KeptAt = filepath.Join(r.config.Aside, filewarnings.AsideName(strings.TrimPrefix(d.path, r.matcher.Root()), loss.Time))
	if err := errors.Join(durable.MakeDirectories(r.config.Aside, 0o700), os.Rename(path, loss.KeptAt)); err != nil {
		return err
	}
	for _, suffix := range dbpath.Suffixes {
		if suffix != "" {
			_ = os.Rename(path+suffix, loss.KeptAt+suffix) // there may be none
		}
	}
	r.config.Warn(*loss)
	return nil
}

// warnLost tells the operator of damage that has left nothing to keep.
func (r *Replicator) warnLost(path, reason string) {
	r.audits.ReportVanished(audit.Loser{Path: path, Name: strings.TrimPrefix(path, r.matcher.Root())}, reason)
}
