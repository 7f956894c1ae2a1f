//go:build linux

package stops

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/dirwatch"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
)

const pageSize = 4096

// capture follows the databases in a directory, as a sidecar does.
type capture interface {
	directory() string
	// look replicates what is committed, and waits for a transaction that is in the way.
	look() error
	// rest closes the files until the next look.
	rest() error
	// audit compares the files with the store, and returns a difference as an error.
	audit() error
	stored(name string) []byte
}

// pages is a database in memory. It implements dbformat.Content.
type pages []byte

func (pages) PageSize() int       { return pageSize }
func (p pages) PageCount() uint32 { return uint32(len(p) / pageSize) }
func (p pages) ReadPage(number uint32, dst []byte) error {
	copy(dst, p[(number-1)*pageSize:])
	return nil
}

// oneFile captures main.db as --sqlite does.
type oneFile struct {
	path     string
	activity *dbfile.Activity
	file     *dbfile.File // nil: it rests
	mark     dbfile.Mark
	store    pages
}

func newOneFile(t *testing.T) capture {
	c := &oneFile{path: filepath.Join(t.TempDir(), "main.db")}
	tree, err := dirwatch.New(dirwatch.Config{
		Root: c.directory(), Skips: func(string) bool { return true }, Follows: func(string) bool { return false },
		Handle: func(e dirwatch.Event) {
			if path, suffix := dbpath.Split(e.Path); path == c.path {
				c.activity.Note(suffix, e.Op)
			}
		},
	})
	check(t, err)
	c.activity = dbfile.NewActivity(dbfile.Stamp{}, tree.Drain)
	t.Cleanup(func() { check(t, c.rest(), tree.Close()) })
	return c
}

func (c *oneFile) directory() string    { return filepath.Dir(c.path) }
func (c *oneFile) stored(string) []byte { return c.store }

func (c *oneFile) look() (err error) {
	if c.file == nil {
		if stamp, _ := dbfile.StampOf(c.path); c.activity.IsUnchanged() && stamp == c.mark.Stamp && stamp.LogSize == 0 {
			return nil
		}
		if c.file, err = dbfile.Open(c.path, c.activity, c.mark); err != nil {
			return err
		}
	}
	changes, err := c.file.Changes(time.Minute)
	if changes == nil {
		return err
	}
	size := int(dbformat.SizeOf(changes))
	c.store = slices.Grow(c.store, max(0, size-len(c.store)))[:size]
	for _, number := range changes.Numbers() {
		err = errors.Join(err, changes.ReadPage(number, c.store[(number-1)*pageSize:][:pageSize]))
	}
	err = errors.Join(err, changes.Check())
	c.file.Accept(changes)
	return err
}

func (c *oneFile) rest() error {
	if c.file == nil {
		return nil
	}
	file := c.file
	err := file.Tidy()
	c.file, c.mark = nil, file.Mark()
	return errors.Join(err, file.Close())
}

func (c *oneFile) audit() (err error) {
	if c.file == nil {
		if c.file, err = dbfile.Open(c.path, c.activity, c.mark); err != nil {
			return err
		}
	}
	for pages, isDone := new(audit.Pages), false; !isDone && err == nil; {
		isDone, err = pages.Step(func(suffix string) (*os.File, error) { return os.Open(c.path + suffix) }, c.store, c.file)
	}
	return err
}

// directory captures all files of a key as --per-key does, or as --files.
type directory struct {
	t        *testing.T
	path     string
	store    *keystate.Store
	host     *keydir.Host
	audits   *audit.Queue
	dir      *keydir.Directory // nil: it sleeps
	isShared bool
}

var key = keystate.Name{Key: []byte("acme")}

func newPerKey(t *testing.T) capture { return newDirectory(t, false) }
func newShared(t *testing.T) capture { return newDirectory(t, true) }

func newDirectory(t *testing.T, isShared bool) capture {
	logger, warn := slog.New(slog.DiscardHandler), func(w api.FileWarning) { t.Errorf("%+v", w) }
	store, err := keystate.Open("", logger)
	check(t, err)
	c := &directory{t: t, store: store, isShared: isShared, audits: audit.New(audit.Config{Aside: t.TempDir(), Warn: warn, Logger: logger}).For(nil)}
	config := localdirs.Config{Root: t.TempDir(), Aside: t.TempDir(), Store: store, Audits: c.audits, Warn: warn}
	if root := t.TempDir(); isShared {
		config.Scratch, config.Locate = root, func([]byte) string { return root + "/acme" }
	}
	c.host, err = keydir.Open(config)
	check(t, err)
	c.dir, err = c.host.Place(key.Slot, key.Key)
	check(t, err)
	c.path = c.dir.Path()
	t.Cleanup(func() {
		if c.dir != nil {
			c.dir.Close()
		}
		c.host.Close()
		check(t, store.Close())
	})
	return c
}

func (c *directory) directory() string { return c.path }

func (c *directory) cut(program keydir.Program) error {
	_, err := c.dir.Cut(keydir.Cut{Program: program, Replicate: func(records [][]byte) (err error) {
		for i := 0; err == nil && i < len(records); i++ {
			_, err = c.store.Apply(key.Slot, records[i])
		}
		return err
	}})
	return err
}

// wake opens a directory that sleeps. A program for one key starts only afterwards.
func (c *directory) wake() (err error) {
	if c.dir == nil && c.isShared {
		c.dir, err = c.host.Resume(key.Slot, key.Key)
	} else if c.dir == nil {
		c.dir, err = c.host.Place(key.Slot, key.Key)
	}
	return err
}

func (c *directory) look() error {
	if err := c.wake(); err != nil {
		return err
	}
	return c.cut(keydir.Service{})
}

func (c *directory) rest() (err error) {
	if !c.isShared {
		err = c.cut(nil)
	}
	c.dir.Sleep()
	c.dir = nil
	return err
}

func (c *directory) audit() (err error) {
	for err == nil && c.audits.Waits(key) {
		_, err = c.dir.Audit(c.look, true)
	}
	return err
}

func (c *directory) stored(name string) []byte {
	stored, err := c.host.Local.Stored(key.Slot, key.Key)
	check(c.t, err)
	defer stored.Close()
	var all bytes.Buffer
	all.Grow(2 * int(dbfile.SmallMax))
	check(c.t, stored.WriteArchive(&all))
	for archive := tar.NewReader(&all); ; {
		header, err := archive.Next()
		if check(c.t, err); header.Name == name {
			content := make([]byte, header.Size)
			_, err = io.ReadFull(archive, content)
			check(c.t, err)
			return content
		}
	}
}
