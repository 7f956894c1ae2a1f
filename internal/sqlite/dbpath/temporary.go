package dbpath

import (
	"crypto/rand"
	"path/filepath"
	"strings"
)

const (
	temporaryPrefix = ".stead-"
	randomLength    = 26 // of rand.Text
)

// Temporary returns a new name beside path. Its length does not depend on that of path.
func Temporary(path string) string {
	return filepath.Join(filepath.Dir(path), temporaryPrefix+rand.Text()[:randomLength])
}

// IsTemporary reports whether a name has the form of those that Temporary returns. No database may have such a name.
func IsTemporary(name string) bool {
	random, found := strings.CutPrefix(name, temporaryPrefix)
	return found && len(random) == randomLength && strings.Trim(random, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567") == ""
}
