package sidecar

import (
	"io"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// WriteDirectory writes the directory that a store has of a key, as the tar archive that a GET of KeyFilesPath returns.
func WriteDirectory(w io.Writer, store *keystate.Store, slot api.Slot, key []byte) error {
	stored, err := dirstore.Open(store, slot, key)
	if err != nil {
		return err
	}
	defer stored.Close()
	return stored.WriteArchive(w)
}
