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
	return !slices.ContainsFunc(slices.Concat(systemDirs, volumes), func(volume string) bool {
		place, _ := l.find(volume) // one that is missing has its name too
		return api.IsInside(missing.name, place.name)
	})
}
