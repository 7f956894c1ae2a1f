package imagefs

import (
	"io/fs"
	"path"
	"slices"
	"strings"
)

// sessionPrefix begins the names of PHP's sessions, which are in /tmp by default.
const sessionPrefix = "sess_"

var (
	// passingDirs have logs, compiled files, and what only a running process needs.
	passingDirs = []string{"run", "lock", "locks", "log", "logs", "templates_c", ".npm", "_temp", "supervise", ".s6-svscan"}
	// passingEndings are those of the names of such files.
	passingEndings = []string{".log", ".pid", ".lock", ".tmp", ".pyc", "_history", "-shm"}
)

// mayBeData reports whether a file outside of the disposable directories is one that a user may miss.
func mayBeData(name string, info fs.FileInfo) bool {
	isPassingDir := func(dir string) bool { return slices.Contains(passingDirs, dir) }
	endsName := func(ending string) bool { return strings.HasSuffix(name, ending) }
	isCache := strings.Contains(strings.ToLower(name), "cache")
	isPassing := slices.ContainsFunc(strings.Split(path.Dir(name), "/"), isPassingDir) || slices.ContainsFunc(passingEndings, endsName)
	return info.Size() > 0 && !isCache && !isPassing
}

func isSession(info fs.FileInfo) bool {
	return info.Mode().IsRegular() && info.Size() > 0 && strings.HasPrefix(info.Name(), sessionPrefix)
}

// volumeFor returns the directory that would keep the files of a directory, and those that the program will make beside it: the first one
// on the way that the image lacks, or the one before if the image has made that only to be filled.
func (l Layers) volumeFor(dir string) string {
	for dir != "/" {
		above := path.Dir(dir)
		if _, err := l.find(dir); err == nil || above == "/" {
			return dir
		}
		if found, err := l.find(above); err == nil && !found.looksEmpty() {
			return dir
		}
		dir = above
	}
	return dir
}

// looksEmpty is also true for a directory with only hidden files, such as .gitkeep or .htaccess.
func (n node) looksEmpty() bool {
	names, err := n.names()
	return err == nil && !slices.ContainsFunc(names, func(name string) bool { return name[0] != '.' })
}
