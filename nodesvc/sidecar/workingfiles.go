package sidecar

import (
	"bytes"
	"io/fs"
	"os"

	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// workingFiles finds the service's files before their keepers are open, so that the store can mend its pages from them. It only
// reads them.
type workingFiles struct {
	databases   *dbpath.Pattern // nil: there are none
	directories *localdirs.Set  // nil: there are none

	key   []byte // whose index was read last
	paths map[keystate.FileID]string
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
