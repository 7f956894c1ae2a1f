package imagefs

import (
	"errors"
	"io/fs"
	"slices"

	"github.com/stead-io/stead/api"
)

// Lacks reports whether a program would find nothing at an absolute path, whatever it has in some volumes.
func (l Layers) Lacks(name string, volumes []string) bool {
	missing, err := l.find(name)
	if !errors.Is(err, fs.ErrNotExist) {
		return false
	}
	return !l.isMounted(missing.name, volumes)
}

// LeadsOutside follows the links in an absolute path, which need not exist, and reports whether it ends outside of some volumes.
func (l Layers) LeadsOutside(name string, volumes []string) (place string, isOutside bool) {
	found, err := l.find(name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // no program can write there
		return "", false
	}
	return found.name, !l.isMounted(found.name, volumes)
}

// isMounted reports whether a path without links is in one of some volumes, or in a directory of the system.
func (l Layers) isMounted(name string, volumes []string) bool {
	return slices.ContainsFunc(slices.Concat(systemDirs, volumes), func(volume string) bool {
		place, _ := l.find(volume) // one that is missing has its name too
		return api.IsInside(name, place.name)
	})
}
