//go:build linux

package dbfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/btree"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pagehash"
)

func TestCreateAndRemove(t *testing.T) {
	path, c := newDatabase(t)
	f, replica := open(t, path), &copyOf{}
	replica.follow(t, f)
	f.Close()
	if _, err := Create(path, 0, replica); !errors.Is(err, fs.ErrExist) {
		t.Fatal(err)
	}
	if err := dbdisk.Remove(path, 0); !errors.Is(err, dbdisk.ErrBusy) { // the idle connection has no lock
		t.Fatal(err)
	}
	c.close()
	for range 2 {
		if err := dbdisk.Remove(path, 0); err != nil {
			t.Fatal(err)
		}
	}
	path = filepath.Join(filepath.Dir(path), strings.Repeat("n", 255-len(dbpath.JournalSuffix)))
	if err := os.WriteFile(path+"-wal", []byte("left by a crash"), 0o600); err != nil {
		t.Fatal(err)
	}
	mark, err := Create(path, 0o640, replica)
	if sum, _ := pagehash.Sum(replica); err != nil || mark.Sum != sum || sum != f.Mark().Sum {
		t.Fatal(mark, err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode() != 0o640 {
		t.Fatal(info, err)
	}
	if all, _ := os.ReadDir(filepath.Dir(path)); len(all) != 1 {
		t.Fatalf("%v are there", all)
	}
	replica.check(t, c.service.connect(path, 0))
}

// TestRemoveLink: the file to which a link leads is not the sidecar's to delete.
func TestRemoveLink(t *testing.T) {
	path, c := newDatabase(t)
	c.close()
	if err := errors.Join(os.Symlink(path, path+".link"), dbdisk.Remove(path+".link", 0)); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Lstat(path + ".link"); err == nil {
		t.Error("the link is still there")
	}
	c.service.connect(path, 0).want("SELECT a FROM t", "[[1]]")
}

// TestCopy: the copy is one file with all commits, also those in the log, and later writes do not change it.
func TestCopy(t *testing.T) {
	path, c := newLogged(t)
	f, copied := open(t, path), filepath.Join(t.TempDir(), "copy")
	if err := errors.Join(f.Lock(0), f.Copy(copied)); err != nil {
		t.Fatal(err)
	}
	if err := f.Move(copied + "-moved"); !errors.Is(err, ErrOpen) {
		t.Fatal(err)
	}
	if err := f.Put(btree.Empty(f.PageSize()), nil); err != nil {
		t.Fatal(err)
	}
	f.Unlock()
	c.want("SELECT count(*) FROM sqlite_schema", "[[0]]")
	if all, _ := os.ReadDir(filepath.Dir(copied)); len(all) != 1 {
		t.Fatalf("%v are there", all)
	}
	c.service.connect(copied, 0).want("SELECT a FROM t", "[[1]]")
}

// TestTidy: what a crash has left in the log goes into the database, which is one file then.
func TestTidy(t *testing.T) {
	path, c := newLogged(t)
	f := open(t, path)
	if err := f.Tidy(); err != nil || !hasBesides(path) {
		t.Fatalf("the log of an open connection is gone (%v)", err)
	}
	if err := errors.Join(c.service.kill(), f.Tidy()); err != nil || hasBesides(path) {
		t.Fatalf("the log is still there (%v)", err)
	}
	replica := &copyOf{}
	replica.follow(t, f)
	c = startService(t).connect(path, 0)
	c.want("SELECT a FROM t", "[[1]]")
	replica.check(t, c)
}

// TestRemoveWithLog: a database stays while a connection has its log open, and goes with the files that a crash has left.
func TestRemoveWithLog(t *testing.T) {
	path, c := newLogged(t)
	if err := dbdisk.Remove(path, 0); !errors.Is(err, dbdisk.ErrBusy) {
		t.Fatal(err)
	}
	c.want("SELECT a FROM t", "[[1]]")
	if err := errors.Join(c.service.kill(), dbdisk.Remove(path, 0)); err != nil {
		t.Fatal(err)
	}
	if all, _ := os.ReadDir(filepath.Dir(path)); len(all) != 0 {
		t.Fatalf("%v are there", all)
	}
}
