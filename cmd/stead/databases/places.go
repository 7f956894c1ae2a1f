package databases

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/stead-io/stead/api/durable"
	"github.com/stead-io/stead/nodesvc/sqlite/dbfile"
)

// checkName returns an error if SQLite would take an exported file for a part of another database, and delete it.
func checkName(name string) error {
	for _, suffix := range []string{"-wal", "-shm", "-journal"} {
		if strings.HasSuffix(name, suffix) {
			return fmt.Errorf("SQLite reserves names that end with %s; use a pattern that ends with .db", suffix)
		}
	}
	return nil
}

// createPart creates a file for a download, and its directory. The length of the name does not depend on the key. No database
// can have the name, because checkName refuses its suffix; an import skips it for the same reason, if a killed export leaves it.
func createPart(directory string) (path string, err error) {
	if err := durable.MakeDirectories(directory, 0o755); err != nil {
		return "", err
	}
	path = filepath.Join(directory, ".stead-export-"+rand.Text()+"-journal")
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return "", err
	}
	return path, file.Close()
}

// places gives exported files their names. Two keys can lead to one file, through links or if the file system ignores case. Then
// the second one fails.
type places struct {
	mu   sync.Mutex
	keys map[inode][]byte // of the files that this export has written or found equal
}

// put gives a complete and synced file its name. The name is on disk when put returns.
func (p *places) put(part, path string, key []byte, replace bool) error {
	p.mu.Lock()
	err := p.clear(path, replace)
	if err == nil {
		err = os.Rename(part, path)
	}
	if err == nil {
		err = p.claim(path, key)
	}
	p.mu.Unlock()
	if err != nil {
		return err
	}
	return durable.SyncNames(filepath.Dir(path))
}

// putDirectory is put for a directory. One that it replaces is moved to old.
func (p *places) putDirectory(part, path, old string, key []byte, replace bool) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if info, err := os.Lstat(path); err == nil {
		if other := p.keys[inodeOf(info)]; other != nil {
			return fmt.Errorf("%w: %s is the directory of key %q", errKey, path, other)
		}
		if !replace {
			return errOtherFiles
		}
		if err := os.Rename(path, old); err != nil {
			return err
		}
	}
	if err := os.Rename(part, path); err != nil {
		_ = os.Rename(old, path) // there may be none
		return err
	}
	return errors.Join(p.claim(path, key), durable.SyncNames(filepath.Dir(path)))
}

// clear deletes the database at a path, with its log: SQLite would apply that to the new one. The caller must hold mu.
func (p *places) clear(path string, replace bool) error {
	file, err := os.Stat(path)
	if err == nil && p.keys[inodeOf(file)] != nil {
		return fmt.Errorf("%w: %s is the file of key %q", errKey, path, p.keys[inodeOf(file)])
	}
	if !exists(path) && !slices.ContainsFunc(journalSuffixes, func(suffix string) bool { return hasContent(path + suffix) }) {
		return nil
	}
	if !replace {
		return errExists
	}
	if err = dbfile.Remove(path, lockWait); errors.Is(err, dbfile.ErrBusy) {
		return fmt.Errorf("%w: %w", errInUse, err)
	}
	return err
}

// keep accepts an existing file that has a key's database. It syncs the file, because the program that wrote it may not have.
func (p *places) keep(path string, key []byte) error {
	p.mu.Lock()
	err := p.claim(path, key)
	p.mu.Unlock()
	if err != nil {
		return err
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(file.Sync(), file.Close(), durable.SyncNames(filepath.Dir(path)))
}

// claim records whose file a path leads to. The caller must hold mu.
func (p *places) claim(path string, key []byte) error {
	file, err := os.Stat(path)
	if err != nil {
		return err
	}
	if p.keys == nil {
		p.keys = make(map[inode][]byte)
	}
	p.keys[inodeOf(file)] = key
	return nil
}
