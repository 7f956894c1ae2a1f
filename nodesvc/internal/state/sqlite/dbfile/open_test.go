//go:build linux

package dbfile

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/btree"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/wal"
)

func TestChangesNameTheCause(t *testing.T) {
	dir := t.TempDir()
	write := func(name string, content []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	f := func(path string, want error, cause string) {
		t.Helper()
		if _, err := open(t, path).Changes(patientWait); !errors.Is(err, want) || !strings.Contains(err.Error(), cause) {
			t.Errorf("%s: got %v, want %v that names %q", path, err, want, cause)
		}
	}
	if _, err := Open(filepath.Join(dir, "none.db"), nil, Mark{}); !errors.Is(err, fs.ErrNotExist) {
		t.Error(err)
	}
	f(write("text.db", bytes.Repeat([]byte("text "), 1000)), dbformat.ErrDamaged, "no SQLite database")
	f(write("short.db", []byte(dbformat.Magic)), dbformat.ErrDamaged, "0 bytes")
	odd := make([]byte, 4096)
	copy(odd, dbformat.Magic)
	odd[16] = 3
	f(write("odd.db", odd), dbformat.ErrDamaged, "768 bytes")

	path, c := newLogged(t)
	c.do("PRAGMA journal_mode=WAL")
	c.close()
	log, err := os.Create(path + "-wal")
	var frames wal.Cursor
	if err := errors.Join(err, frames.Restart(log, 512), frames.Write(log, btree.Empty(512), []uint32{2}), log.Close()); err != nil {
		t.Fatal(err)
	}
	f(path, dbformat.ErrDamaged, "pages of the log have 512 bytes")
}

func TestDamagedLogIsRepairedByPut(t *testing.T) {
	path, c := newLogged(t)
	f := open(t, path)
	var replica copyOf
	replica.follow(t, f)
	c.do("PRAGMA wal_checkpoint(TRUNCATE)")
	replica.follow(t, f)
	c.do("INSERT INTO t VALUES (2)")
	log, err := os.OpenFile(path+"-wal", os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	if _, err := log.WriteAt([]byte("not what it was"), 200); err != nil {
		t.Fatal(err)
	}
	if _, err := f.Changes(patientWait); !errors.Is(err, dbformat.ErrDamaged) || !strings.Contains(err.Error(), "-wal") {
		t.Fatal(err)
	}
	put(t, f, &replica, nil)
	c.want("SELECT a FROM t", "[[1]]")
	c.do("INSERT INTO t VALUES (3)")
	replica.follow(t, f)
	replica.check(t, c)
}

// The log of a service that was killed is in no database and no index.
func TestOpenReadsTheLogOfACrash(t *testing.T) {
	path, c := newLogged(t)
	c.do("PRAGMA journal_mode=WAL")
	c.do("INSERT INTO t VALUES (2)")
	c.do("CREATE TABLE u(a)")
	before := c.dump()
	if err := c.service.kill(); err != nil {
		t.Fatal(err)
	}
	log, err := os.OpenFile(path+"-wal", os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	if _, err := log.Write(make([]byte, 10000)); err != nil { // a transaction that was not finished
		t.Fatal(err)
	}
	f := open(t, path)
	c = startService(t).connect(path, 0)
	if c.dump() != before {
		t.Fatal("commits are lost")
	}
	var replica copyOf
	replica.follow(t, f)
	replica.check(t, c)
}

// The next process rebuilds the index and needs locks for that.
func TestServiceStartsAgainAfterACrash(t *testing.T) {
	path, c := newLogged(t)
	f := open(t, path)
	var replica copyOf
	replica.follow(t, f)
	for range 3 {
		c.do("INSERT INTO t VALUES (2)")
		replica.follow(t, f)
		c.do("INSERT INTO t VALUES (3)")
		if err := c.service.kill(); err != nil {
			t.Fatal(err)
		}
		c = startService(t).connect(path, 0)
		c.do("INSERT INTO t VALUES (4)")
		replica.follow(t, f)
		replica.check(t, c)
	}
	c.want("SELECT count(*) FROM t", "[[10]]")
}

// SQLite keeps the log beside the file that a symbolic link leads to.
func TestSymbolicLink(t *testing.T) {
	path, c := newLogged(t)
	link := filepath.Join(t.TempDir(), "link.db")
	if err := os.Symlink(path, link); err != nil {
		t.Fatal(err)
	}
	f := open(t, link)
	var replica copyOf
	replica.follow(t, f)
	c.close()
	c = c.service.connect(link, 0)
	c.do("INSERT INTO t VALUES (2)")
	if !replica.follow(t, f) || f.Replaced() {
		t.Fatal("the commit is not seen")
	}
	replica.check(t, c)
}

// A backup of links, as cp -al makes it, keeps a log that is deleted.
func TestBackupOfLinks(t *testing.T) {
	path, c := newLogged(t)
	f := open(t, path)
	var replica copyOf
	replica.follow(t, f)
	for i := range 3 {
		c.do("INSERT INTO t VALUES (2)")
		if err := os.Link(path+"-wal", fmt.Sprint(path, "-backup", i)); err != nil {
			t.Fatal(err)
		}
		c.close()
		c = c.service.connect(path, 0)
		c.do("INSERT INTO t VALUES (3)")
		replica.follow(t, f)
		replica.check(t, c)
	}
}

func TestThreeDescriptors(t *testing.T) {
	path, c := newLogged(t)
	count := func() int {
		descriptors, err := os.ReadDir("/proc/self/fd")
		if err != nil {
			t.Fatal(err)
		}
		return len(descriptors)
	}
	activity := watch(t, path)
	before := count()
	f, err := Open(path, activity, Mark{})
	if err != nil {
		t.Fatal(err)
	}
	var replica copyOf
	for range 5 {
		replica.follow(t, f)
		if err := f.Tidy(); err != nil {
			t.Fatal(err)
		}
		c.do("INSERT INTO t VALUES (2)")
		c.close()
		c = c.service.connect(path, 0)
	}
	if used := count() - before; used > 3 {
		t.Errorf("an open database has %d descriptors", used)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	if left := count() - before; left > 0 {
		t.Errorf("%d descriptors stay open", left)
	}
	c.want("PRAGMA journal_mode=DELETE", `[["delete"]]`) // no lock is left
}
