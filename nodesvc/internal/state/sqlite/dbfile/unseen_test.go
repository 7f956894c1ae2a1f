//go:build linux

package dbfile

import (
	"bytes"
	"errors"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/wal"
)

// mapFile maps the beginning of a file. Writes to the result cause no events.
func mapFile(t *testing.T, path string, size int) []byte {
	t.Helper()
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	mapped, err := unix.Mmap(int(file.Fd()), 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err = errors.Join(err, file.Close()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Munmap(mapped) })
	return mapped
}

// TestCommitWithoutWritersLock: the log is read while an exclusive connection syncs it. The commit that follows has no event.
func TestCommitWithoutWritersLock(t *testing.T) {
	for _, before := range []string{"SELECT 1", "PRAGMA wal_checkpoint(TRUNCATE)"} {
		path, c := newLogged(t)
		c.do("PRAGMA locking_mode=EXCLUSIVE")
		c.do("INSERT INTO t VALUES (2)")
		c.do(before)
		f, replica := open(t, path), &copyOf{}
		replica.follow(t, f)
		headers := mapFile(t, path+dbpath.IndexSuffix, 2*wal.IndexHeaderSize)
		old := bytes.Clone(headers)
		c.do("INSERT INTO t VALUES (3)")
		committed := bytes.Clone(headers)
		copy(headers, old)
		replica.follow(t, f)
		copy(headers, committed)
		replica.follow(t, f)
		replica.check(t, c)
		if f.IsWriting() {
			t.Error("the transaction counts as open")
		}
	}
}

// TestLostLocks: the service has read its files, which ends its locks on them. Its connection still follows Put, and is followed.
func TestLostLocks(t *testing.T) {
	for _, suffixes := range [][]string{{""}, {"", dbpath.LogSuffix, dbpath.IndexSuffix}} {
		path, c := newLogged(t)
		f, replica := open(t, path), &copyOf{}
		replica.follow(t, f)
		c.do("INSERT INTO t VALUES (2)")
		for _, suffix := range suffixes {
			if _, err := c.service.call(map[string]any{"name": c.name, "read": path + suffix}); err != nil {
				t.Fatal(err)
			}
		}
		put(t, f, replica, nil)
		c.want("SELECT a FROM t", "[[1]]")
		c.do("INSERT INTO t VALUES (3)")
		replica.follow(t, f)
		replica.check(t, c)
	}
}

// TestWriteWithoutEvent shows in the file's time.
func TestWriteWithoutEvent(t *testing.T) {
	path, c := newDatabase(t)
	c.close()
	if err := os.Chtimes(path, time.Time{}, time.Now().Add(-time.Hour)); err != nil {
		t.Fatal(err)
	}
	f, replica := open(t, path), &copyOf{allowsDoubt: true}
	replica.follow(t, f)
	mapFile(t, path, 8192)[8191] = 8 // the row's value becomes 0
	replica.follow(t, f)
	c = c.service.connect(path, 0)
	c.want("SELECT a FROM t", "[[0]]")
	replica.check(t, c)
}

// TestPaddingIsNoCommit: the commits that the log seems to have must not make up for those that were overwritten.
func TestPaddingIsNoCommit(t *testing.T) {
	path, c := newLogged(t)
	c.close()
	c = c.service.connect("file:"+path+"?psow=0", 0)
	c.do("PRAGMA synchronous=FULL")
	f := open(t, path)
	for value := range 3 {
		c.do("UPDATE t SET a = ?", value+10)
	}
	if err := f.follower.follow(); err != nil || f.logs.frames.Commits != 3 || f.logs.frames.Frames <= 3 {
		t.Errorf("%d commits in %d frames: %v", f.logs.frames.Commits, f.logs.frames.Frames, err)
	}
}
