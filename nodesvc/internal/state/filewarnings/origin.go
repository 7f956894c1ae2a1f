package filewarnings

import (
	"os"

	"golang.org/x/sys/unix"
)

// A long path loses its middle in the name of a copy, and the table has room for only some warnings. So a copy also has its path in an
// extended attribute, if the file system has those.
const (
	originAttribute = "user.stead.origin"
	originMax       = 8 << 10
)

// SetOrigin notes from which path a copy with a StoredName is.
func SetOrigin(kept *os.File, path string) {
	_ = unix.Fsetxattr(int(kept.Fd()), originAttribute, []byte(absolute(path)), 0) // the name or the warning usually tells
}

// originOf returns what SetOrigin has noted, or "". A program can set that attribute too, so it proves nothing for a file that was moved.
func originOf(kept string) string {
	path := make([]byte, originMax)
	n, err := unix.Lgetxattr(kept, originAttribute, path)
	if err != nil {
		return ""
	}
	return string(path[:n])
}
