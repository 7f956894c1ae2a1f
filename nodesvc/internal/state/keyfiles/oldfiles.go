package keyfiles

import (
	"errors"
	"io/fs"
	"path/filepath"
)

// OldDirectory returns the directory of a key that had files when the sidecar started, and that the cluster does not have, or "". The
// node knows the ring. Calls do not overlap.
func (k *Keeper) OldDirectory() string {
	for len(k.unstored) > 0 {
		name := k.unstored[0]
		slot, path := k.node.View().Slot([]byte(name)), k.config.Pattern.path(name)
		version, _ := k.config.Store.DirectoryVersion(slot, []byte(name)) // after an error the store has failed
		if version == 0 && hasFiles(path) {
			return path
		}
		k.unstored = k.unstored[1:]
	}
	return ""
}

// hasFiles reports whether there may be anything but directories at a path, or below it.
func hasFiles(path string) bool {
	err := filepath.WalkDir(path, func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			return fs.ErrExist
		}
		return err
	})
	return err != nil && !errors.Is(err, fs.ErrNotExist)
}
