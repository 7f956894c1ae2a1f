// Package exposure keeps what Stead's commands save, such as an export or a backup, from the programs of tenants on the same machine.
//
// Such files are private, which keeps them from programs of another user. But a sidecar's programs often have the operator's user, and
// see the directory of their script as it changes. Two rules close that gap:
//
//   - A sidecar announces the directories that its programs can read, and a command refuses to save there. The announcement is a lock
//     on the directory itself, so it needs no file, holds for every path to the directory, and ends with the sidecar.
//   - A command marks what it saves. A program that starts later does not get what has the mark, wherever it has been moved.
package exposure

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
)

// anyUser stands for the programs of all sidecars.
const anyUser = -1

// Announcer says which directories the programs of a sidecar can read. The methods are safe for concurrent use.
type Announcer struct {
	User int // of the programs

	mu    sync.Mutex
	locks map[string]*os.File // by path
}

// Announce adds the directories among some paths. A path that now leads to another directory replaces its former one.
func (a *Announcer) Announce(paths ...string) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.locks == nil {
		a.locks = make(map[string]*os.File)
	}
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil || !info.IsDir() {
			continue
		}
		locked, err := a.locks[path].Stat() // it fails for nil
		if err == nil && os.SameFile(info, locked) {
			continue
		}
		dir, err := lock(path, a.User)
		if err != nil {
			return fmt.Errorf("cannot announce that programs read %s: %w", path, err)
		}
		_ = a.locks[path].Close() // it may be nil
		a.locks[path] = dir
	}
	return nil
}

// Close ends all announcements.
func (a *Announcer) Close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, dir := range a.locks {
		_ = dir.Close() // it may be nil
	}
	clear(a.locks)
}

// Check returns an error if tenants could read a private file or directory that this process saves at a path.
func Check(path string) error { return check(path, os.Geteuid()) }

// CheckOutput is Check for a command's output, which the shell may have redirected to a file.
func CheckOutput(output io.Writer) error {
	file, isFile := output.(*os.File)
	if !isFile {
		return nil
	}
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return nil
	}
	if IsPrivate(info.Mode()) {
		return Check(pathOf(file))
	}
	return check(pathOf(file), anyUser)
}

func check(path string, user int) error {
	for dir := existingPart(path); ; dir = filepath.Dir(dir) {
		if isLocked(dir, user) {
			return fmt.Errorf("cannot save to %s: the programs of tenants on this machine can read %s; choose a place outside of that directory", path, dir)
		}
		if dir == filepath.Dir(dir) {
			return nil
		}
	}
}

// existingPart returns the longest part of a path that exists, as an absolute path without links.
func existingPart(path string) string {
	for ; ; path = filepath.Dir(path) {
		real, err := filepath.EvalSymlinks(path)
		switch {
		case err == nil && !filepath.IsAbs(real):
			workingDir, _ := os.Getwd() // without one, the command cannot save there
			workingDir, _ = filepath.EvalSymlinks(workingDir)
			return filepath.Join(workingDir, real)
		case err == nil || path == filepath.Dir(path):
			return real
		}
	}
}

// Mark makes a file or directory private, and gives it the sticky bit, which has no other effect there. Unlike a name or a file inside,
// the bit outlasts mv, and does not change what an import reads.
func Mark(path string) {
	if info, err := os.Stat(path); err == nil {
		_ = os.Chmod(path, info.Mode()&0o700|fs.ModeSticky) // some file systems have no modes
	}
}

// IsMarked reports whether a mode is one that Mark sets.
func IsMarked(mode fs.FileMode) bool { return mode&fs.ModeSticky != 0 && IsPrivate(mode) }

// IsPrivate reports whether a mode gives rights only to the owner.
func IsPrivate(mode fs.FileMode) bool { return mode&0o077 == 0 }
