package process

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/landlock-lsm/go-landlock/landlock"
	ll "github.com/landlock-lsm/go-landlock/landlock/syscall"
)

var devices = []string{"/dev/full", "/dev/null", "/dev/random", "/dev/urandom", "/dev/zero"}

// access makes the rules for a directory with all that is below it, and for another file.
type access struct {
	dirs, files func(paths ...string) landlock.FSRule
}

var (
	reading = access{landlock.RODirs, landlock.ROFiles}
	writing = access{func(paths ...string) landlock.FSRule { return landlock.RWDirs(paths...).WithRefer() }, landlock.RWFiles}
)

// fileRules returns those of a confined program without a sandbox.
func (i Isolation) fileRules() []landlock.Rule {
	list := append(i.ownRules(), landlock.RWDirs(i.writable()...).WithRefer().WithResolveUnix(), landlock.RWFiles(devices...).IgnoreIfMissing())
	hidden := realPaths(i.Hidden...)
	for _, path := range realPaths(append(i.Readable(), "/proc")...) {
		list = reading.allow(list, path, hidden)
	}
	return list
}

// allButHidden returns the rules of Isolation.ConfineFiles. A file of Code is readable also in a hidden directory. The working directory
// of a service is often /, and then only its own entries are safe.
func (i Isolation) allButHidden() []landlock.Rule {
	hidden := realPaths(i.Hidden...)
	workingDir := slices.DeleteFunc(realPaths("."), func(dir string) bool { return dir == "/" })
	list := append(i.ownRules(), writing.dirs(i.writable()...))
	list = reading.allow(list, "/", hidden)
	list = writing.allow(list, "/", append(workingDir, hidden...))
	for _, path := range realPaths(i.Code...) {
		if info, err := os.Stat(path); err == nil && !info.IsDir() && !slices.Contains(hidden, path) {
			list = append(list, reading.files(path).IgnoreIfMissing())
		}
	}
	return list
}

func (i Isolation) writable() []string {
	return slices.DeleteFunc([]string{i.Data, i.Run}, func(dir string) bool { return dir == "" })
}

// ownRules lets a program read its release, and list the directories of its code. Landlock then also lets it list hidden ones below them.
func (i Isolation) ownRules() (list []landlock.Rule) {
	if i.Release != "" {
		list = append(list, reading.dirs(i.Release))
	}
	for _, path := range i.Code {
		if info, err := os.Stat(path); err == nil && info.IsDir() {
			list = append(list, landlock.PathAccess(ll.AccessFSReadDir, path).IgnoreIfMissing())
		}
	}
	return list
}

// allow adds rules for all below a path that is not hidden. Landlock has no exceptions, so the rules name what is beside these.
func (a access) allow(rules []landlock.Rule, path string, hidden []string) []landlock.Rule {
	info, err := os.Lstat(path)
	switch {
	case err != nil || isBelow(path, hidden...) || info.Mode()&fs.ModeSymlink != 0:
		return rules
	case !info.IsDir():
		return append(rules, a.files(path).IgnoreIfMissing())
	case !slices.ContainsFunc(hidden, func(secret string) bool { return isBelow(secret, path) }):
		return append(rules, a.dirs(path).IgnoreIfMissing())
	}
	names, _ := namesIn(path) // what cannot be listed stays out of reach
	for _, name := range names {
		rules = a.allow(rules, filepath.Join(path, name), hidden)
	}
	return rules
}
