package dbfile

import (
	"os"
	"path/filepath"
	"strings"
)

// Alias says that the service finds the directory Dir at Path, as in a sandbox.
type Alias struct{ Dir, Path string }

// isCommitted reports whether a journal is one of several whose transaction SQLite has committed, by deleting their super-journal super.
// That is named after the main database. If the service has other paths than this process, both are looked for below alias, or else in dir.
func (alias Alias) isCommitted(super, dir string) bool {
	places := []string{super, filepath.Join(dir, filepath.Base(super))}
	if below, isBelow := strings.CutPrefix(super, alias.Path+"/"); isBelow && alias.Path != "" {
		places = []string{filepath.Join(alias.Dir, below)}
	}
	if alias.Path != "" { // in an image, each volume has its own path below the directory
		places = append(places, filepath.Join(alias.Dir, filepath.Clean("/"+super)))
	}
	for _, place := range places {
		if _, err := os.Lstat(place[:max(0, strings.LastIndex(place, "-mj"))]); err == nil && super != "" {
			_, err = os.Lstat(place)
			return os.IsNotExist(err)
		}
	}
	return false
}
