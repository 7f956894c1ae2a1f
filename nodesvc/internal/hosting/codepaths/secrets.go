package codepaths

import (
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/stead-io/stead/internal/exposure"
)

const (
	wholeDepth = math.MaxInt
	// entriesMax is how many files and directories a search looks at. A larger directory may have secrets, so it stays closed.
	// Limit (programs): the entries of a directory that a program can read because its command names it.
	entriesMax = 200_000
)

// installedPackages are directories that a package manager fills. They are large, and have nothing of the operator's.
var installedPackages = []string{"node_modules", "site-packages"}

// Secrets are paths that no program may read.
type Secrets struct {
	OfStead []string // data directories, and each stead-secrets
	Others  []string // each .env and .git, and what Stead's commands have saved
	Private []string // what the sidecar's user keeps from other users, in the order of a walk
}

// Withheld returns the paths to hide besides those of Stead. shared are the paths that the operator gives to programs.
func (p Paths) Withheld(shared []string) []string {
	shared, readable := realPaths(shared), realPaths(p.Readable)
	leadsTo := func(path string, wanted []string) bool {
		return slices.ContainsFunc(wanted, func(inner string) bool { return isBelow(inner, path) })
	}
	withheld := slices.DeleteFunc(slices.Clone(p.Others), func(secret string) bool { return leadsTo(secret, shared) })
	var settled []string // the last private directory, if its entries follow it
	for _, path := range p.Private {
		switch {
		case isBelow(path, settled...) || isBelow(path, shared...):
		case slices.Contains(readable, path):
			settled = []string{path}
		case !leadsTo(path, readable) && !leadsTo(path, shared):
			settled, withheld = []string{path}, append(withheld, path)
		}
	}
	return withheld
}

// realPaths returns each path as a search would find it, and its target if it is a link.
func realPaths(paths []string) (real []string) {
	for _, path := range paths {
		path, _ = filepath.Abs(path) // after an error, it matches nothing
		if dir, err := filepath.EvalSymlinks(filepath.Dir(path)); err == nil {
			real = append(real, filepath.Join(dir, filepath.Base(path)))
		}
		if target, err := filepath.EvalSymlinks(path); err == nil {
			real = append(real, target)
		}
	}
	return real
}

// SecretsIn returns those that are directly in some directories.
func SecretsIn(dirs ...string) (all Secrets) {
	for _, dir := range dirs {
		if real, err := filepath.EvalSymlinks(dir); err == nil {
			all.search(real, 1)
		}
	}
	return all
}

// search adds the secrets below a path without links, down to a depth. It reports whether it has seen all entries.
func (s *Secrets) search(root string, depth int) (isComplete bool) {
	entries := 0
	// In a directory that is private itself, as with the umask 077, the modes do not tell code from secrets.
	top, err := os.Stat(root)
	trustsModes := depth == wholeDepth && err == nil && !exposure.IsPrivate(top.Mode())
	_ = filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error { // a program cannot list what the sidecar cannot
		entries++
		switch {
		case entries > entriesMax:
			return fs.SkipAll
		case err != nil || path == root:
			return nil
		}
		info, err := entry.Info()
		if err != nil {
			return nil // it has vanished
		}
		isSecret := s.add(path, info.Mode())
		if !isSecret && trustsModes && isPrivate(info) {
			s.Private = append(s.Private, path)
		}
		isDeepest := strings.Count(strings.TrimPrefix(path, root), "/") >= depth
		if entry.IsDir() && (isSecret || isDeepest || slices.Contains(installedPackages, entry.Name())) {
			return fs.SkipDir
		}
		return nil
	})
	return entries <= entriesMax
}

// add adds a path if it is a secret. A directory with the name .env is a virtual environment.
func (s *Secrets) add(path string, mode fs.FileMode) (isSecret bool) {
	name, isDir := filepath.Base(path), mode.IsDir()
	switch {
	case name == "stead-secrets" || isDir && isDataDirectory(path):
		s.OfStead = append(s.OfStead, path)
	case name == ".git" || exposure.IsMarked(mode):
		s.Others = append(s.Others, path)
	case !isDir && strings.HasPrefix(name+".", ".env."):
		s.Others = append(s.Others, path)
	default:
		return false
	}
	return true
}

// isPrivate reports whether only the sidecar's user may read a file or directory. The kernel keeps those of other users from programs.
func isPrivate(info fs.FileInfo) bool {
	isData := info.IsDir() || info.Mode().IsRegular()
	return isData && exposure.IsPrivate(info.Mode()) && int(info.Sys().(*syscall.Stat_t).Uid) == os.Geteuid()
}

// isInSecret reports whether a path without links is a secret, or is in one.
func isInSecret(path string) bool {
	for ; path != "/"; path = filepath.Dir(path) {
		if info, err := os.Stat(path); err == nil && new(Secrets).add(path, info.Mode()) {
			return true
		}
	}
	return false
}

// isDataDirectory reports whether a node, a member or stead dev keeps its data in a directory.
func isDataDirectory(dir string) bool {
	has := func(name string) bool { return exists(filepath.Join(dir, name)) }
	return has("founding-flags") || has("lock") && (has("store.json") || has("member.json"))
}
