package dbfile

import (
	"crypto/rand"
	"path/filepath"
	"strings"
)

const (
	temporaryPrefix = ".stead-"
	randomLength    = 26 // of rand.Text
)

// temporaryPath returns a new name beside path. Its length does not depend on that of path.
func temporaryPath(path string) string {
	return filepath.Join(filepath.Dir(path), temporaryPrefix+rand.Text()[:randomLength])
}

// IsTemporary reports whether a name has the form of those under which this package writes files. No database may have such a name.
func IsTemporary(name string) bool {
	random, found := strings.CutPrefix(name, temporaryPrefix)
	return found && len(random) == randomLength && strings.Trim(random, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567") == ""
}
