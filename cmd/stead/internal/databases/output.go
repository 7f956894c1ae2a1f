package databases

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/internal/exposure"
	"github.com/stead-io/stead/internal/sqlite/dbdisk"
)

// workPrefix begins the name of the directory in which an export works. One that was killed leaves it.
const workPrefix = ".stead-export-"

// Output is the writer of every export, from a cluster or from an archive. An export fills a file or directory under a temporary name,
// and Output syncs it and gives it its final name, so each is whole or absent. Two keys can lead to one file, through links or if the
// file system ignores case. Then the second one fails. The methods are safe for concurrent use.
type Output struct {
	Dir     string // for NewWork and Put
	Replace bool   // what is there, and differs

	mu   sync.Mutex
	keys map[inode][]byte // of the files that this export has written or found equal
}

// NewWork returns a new directory for files that are not complete yet. The caller removes it.
func (o *Output) NewWork() (string, error) { return newWork(o.Dir) }

func newWork(directory string) (string, error) {
	if err := makeDirectory(directory); err != nil {
		return "", err
	}
	return os.MkdirTemp(directory, workPrefix)
}

// makeDirectory makes a directory for an export, unless tenants could read it.
func makeDirectory(path string) error {
	if err := exposure.Check(path); err != nil {
		return err
	}
	return durable.MakeDirectories(path, 0o700)
}

// createPart creates a file for a download, and its directory. The length of the name does not depend on the key. No database
// can have the name, because checkName refuses its suffix; an import skips it for the same reason, if a killed export leaves it.
func createPart(directory string) (path string, err error) {
	if err := makeDirectory(directory); err != nil {
		return "", err
	}
	path = filepath.Join(directory, ".stead-export-"+rand.Text()+"-journal")
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return "", err
	}
	return path, file.Close()
}

// Put moves a file or directory from a directory of NewWork to a path below Dir. It reports whether an equal one was there.
func (o *Output) Put(part, name string, key []byte, isDatabase bool) (isEqual bool, err error) {
	path := filepath.Join(o.Dir, name)
	if exists(path) && !hasJournal(path) && hasSameContent(part, path) {
		return true, o.keep(path, key)
	}
	if err = o.place(part, path, key, isDatabase); errors.Is(err, errExists) || errors.Is(err, errOtherFiles) {
		err = fmt.Errorf("%s exists, and has other content; to replace it, add --replace", path)
	}
	return false, err
}

// place gives a complete file or directory its name. Content and name are on disk when place returns. Unless it is a database, what it
// replaces stays beside part, for the caller to remove.
func (o *Output) place(part, path string, key []byte, isDatabase bool) error {
	exposure.Mark(part)
	if err := errors.Join(syncAll(part), makeDirectory(filepath.Dir(path))); err != nil {
		return err
	}
	if err := o.rename(part, path, key, isDatabase); err != nil {
		return err
	}
	return durable.SyncNames(filepath.Dir(path))
}

func (o *Output) rename(part, path string, key []byte, isDatabase bool) (err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	old := part + ".old"
	if isDatabase {
		err = o.removeDatabase(path)
	} else {
		err = o.moveAside(path, old)
	}
	if err != nil {
		return err
	}
	if err := os.Rename(part, path); err != nil {
		_ = os.Rename(old, path) // there may be none
		return err
	}
	return o.claim(path, key)
}

// removeDatabase deletes the database at a path, with its log: SQLite would apply that to the new one. The caller must hold mu.
func (o *Output) removeDatabase(path string) error {
	file, err := os.Stat(path)
	switch {
	case err == nil && o.keys[inodeOf(file)] != nil:
		return fmt.Errorf("%w: %s is the file of key %q", errKey, path, o.keys[inodeOf(file)])
	case !exists(path) && !hasJournal(path):
		return nil
	case !o.Replace:
		return errExists
	}
	if err = dbdisk.Remove(path, lockWait); errors.Is(err, dbdisk.ErrBusy) {
		return fmt.Errorf("%w: %w", errInUse, err)
	}
	return err
}

// moveAside renames what is at a path, if anything is. The caller must hold mu.
func (o *Output) moveAside(path, old string) error {
	file, err := os.Lstat(path)
	switch {
	case err != nil:
		return nil
	case o.keys[inodeOf(file)] != nil:
		return fmt.Errorf("%w: %s is the directory of key %q", errKey, path, o.keys[inodeOf(file)])
	case !o.Replace:
		return errOtherFiles
	}
	return os.Rename(path, old)
}

// keep accepts an existing file that has a key's database. It syncs the file, because the program that wrote it may not have.
func (o *Output) keep(path string, key []byte) error {
	o.mu.Lock()
	err := o.claim(path, key)
	o.mu.Unlock()
	if err != nil {
		return err
	}
	return errors.Join(syncFile(path), durable.SyncNames(filepath.Dir(path)))
}

// claim records whose file a path leads to. The caller must hold mu.
func (o *Output) claim(path string, key []byte) error {
	file, err := os.Stat(path)
	if err != nil {
		return err
	}
	if o.keys == nil {
		o.keys = make(map[inode][]byte)
	}
	o.keys[inodeOf(file)] = key
	return nil
}

func syncAll(root string) error {
	return filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.Type()&fs.ModeSymlink != 0 {
			return err
		}
		return syncFile(path)
	})
}

func syncFile(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(file.Sync(), file.Close())
}

// hasJournal reports whether a log or journal beside a path has content.
func hasJournal(path string) bool {
	return slices.ContainsFunc(journalSuffixes, func(suffix string) bool { return hasContent(path + suffix) })
}

func hasSameContent(a, b string) bool {
	first, errA := contentDigest(a)
	second, errB := contentDigest(b)
	return errA == nil && errB == nil && bytes.Equal(first, second)
}

// contentDigest covers the names, types and bytes of a file or directory, but neither times nor permissions.
func contentDigest(root string) ([]byte, error) {
	digest := sha256.New()
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		target, _ := os.Readlink(path) // empty unless it is a link
		fmt.Fprintf(digest, "%q %v %q\n", path[len(root):], entry.Type(), target)
		if !entry.Type().IsRegular() {
			return nil
		}
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		defer file.Close()
		size, err := io.Copy(digest, file)
		fmt.Fprintln(digest, size)
		return err
	})
	return digest.Sum(nil), err
}
