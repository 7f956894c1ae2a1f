// Package workingfiles opens a sidecar's replicated store so that it can mend damaged pages from the files on which the service works.
// It only reads those files.
package workingfiles

import (
	"bytes"
	"io/fs"
	"log/slog"
	"os"

	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// workingFiles finds the service's files before their keepers are open, so that the store can mend its pages from them.
type workingFiles struct {
	databases   *dbpath.Pattern // nil: there are none
	directories *localdirs.Set  // nil: there are none

	key   []byte // whose index was read last
	paths map[keystate.FileID]string
}

// OpenStore opens the store in a directory, and connects it with the working files, which may have what damage costs it. databases
// and directories say where those are. Each is nil if the service has no such files.
func OpenStore(dir string, databases *dbpath.Pattern, directories *localdirs.Config, logger *slog.Logger) (*keystate.Store, error) {
	working := workingFiles{databases: databases}
	if directories != nil {
		working.directories = &localdirs.Set{Config: *directories}
	}
	store, err := keystate.OpenWith(dir, working.open, logger)
	if err == nil && working.directories != nil {
		working.directories.Config.Store = store
		working.directories.Config.Logger = logger
		working.directories.ProtectLastCopies()
	}
	return store, err
}

// open implements keystate.WorkingFiles.
func (w *workingFiles) open(store *keystate.Store, name keystate.Name) (*os.File, error) {
	switch {
	case name.IsInDirectory() && w.directories != nil:
		return w.openInDirectory(store, name)
	case !name.IsInDirectory() && w.databases != nil:
		return w.databases.Open(name.Slot, name.Key, name.File)
	}
	return nil, fs.ErrNotExist
}

func (w *workingFiles) openInDirectory(store *keystate.Store, name keystate.Name) (*os.File, error) {
	if err := w.readIndex(store, name); err != nil {
		return nil, err
	}
	path, exists := w.paths[name.ID()]
	if !exists {
		return nil, fs.ErrNotExist
	}
	dir, err := safedir.Trusted.Sub(w.directories.DataOf(name.Slot, name.Key))
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	return dir.Open(path)
}

func (w *workingFiles) readIndex(store *keystate.Store, name keystate.Name) error {
	if bytes.Equal(w.key, name.Key) {
		return nil
	}
	stored, err := dirstore.Open(store, name.Slot, name.Key)
	if err != nil {
		return err
	}
	defer stored.Close()
	w.key, w.paths = name.Key, make(map[keystate.FileID]string)
	for path, e := range stored.Index.Entries {
		w.paths[e.ID] = path
	}
	return nil
}
