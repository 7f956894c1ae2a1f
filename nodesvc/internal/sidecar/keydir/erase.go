package keydir

import (
	"path/filepath"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/filewarnings"
	"github.com/stead-io/stead/nodesvc/sqlite/dbfile"
)

// Erase is Remove that keeps nothing, and is durable.
func (h *Host) Erase(slot api.Slot, key []byte) error {
	data := h.dataOf(slot, key)
	if _, err := safedir.Trusted.Lstat(data); err != nil && h.isShared() {
		return ignoreMissing(err)
	}
	if err := h.Remove(slot, key, Leftovers{Discard: true}); err != nil {
		return err
	}
	if !h.isShared() {
		data = filepath.Dir(data)
	}
	return ignoreMissing(dbfile.Sync(filepath.Dir(data)))
}

// Owner says which of the files that were set aside are from a key's directory.
func (h *Host) Owner(slot api.Slot, key []byte) filewarnings.Owner {
	owner := filewarnings.Owner{Path: h.dataOf(slot, key) + "/"}
	if strings.HasPrefix(owner.Path, h.config.Root+"/") {
		owner.Root = h.config.Root + "/"
	}
	return owner
}

func (h *Host) dataOf(slot api.Slot, key []byte) string {
	if h.isShared() {
		return h.config.Locate(key)
	}
	return filepath.Join(h.baseOf(slot, key), dataName)
}
