package sqlite

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/filewarnings"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
)

// asideDirectory keeps the databases whose bytes the replicas do not have. The operator takes them from there.
type asideDirectory struct {
	path string
	root string // of the service's databases, with a slash at its end; a copy is named after its path below that
}

// keep keeps all rows of the locked database that a warning is about, on the disk. It replaces the copy at loss.KeptAt, or else sets that
// field. If mayMove is set and there is no copy yet, it moves the file unless the service has it open. A file that it has moved stays
// there after an error.
func (d asideDirectory) keep(file *dbfile.File, loss *api.FileWarning, mayMove bool) (isMoved bool, err error) {
	if err := durable.MakeDirectories(d.path, 0o700); err != nil {
		return false, fmt.Errorf("cannot set %s aside: %w", loss.Path, err)
	}
	if loss.KeptAt == "" {
		loss.KeptAt = d.pathFor(loss)
		isMoved = mayMove && file.Move(loss.KeptAt) == nil
	}
	if !isMoved {
		return false, file.Copy(loss.KeptAt)
	}
	return true, errors.Join(dbfile.Sync(loss.KeptAt), dbfile.Sync(d.path), os.Chmod(loss.KeptAt, 0o600))
}

// move renames the damaged files at a path without reading them, and sets loss.KeptAt.
func (d asideDirectory) move(path string, loss *api.FileWarning) error {
	loss.KeptAt = d.pathFor(loss)
	if err := errors.Join(durable.MakeDirectories(d.path, 0o700), os.Rename(path, loss.KeptAt)); err != nil {
		return err
	}
	for _, suffix := range dbpath.Suffixes {
		if suffix != "" {
			_ = os.Rename(path+suffix, loss.KeptAt+suffix) // there may be none
		}
	}
	return nil
}

func (d asideDirectory) pathFor(loss *api.FileWarning) string {
	return filepath.Join(d.path, filewarnings.AsideName(strings.TrimPrefix(loss.Path, d.root), loss.Time))
}
