//go:build linux

package dbfile

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/internal/state/dirwatch"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/wal"
)

// TestRemovalShowsBeforeItsEvent: a log that the File has never opened is gone, and Linux has not reported that yet.
func TestRemovalShowsBeforeItsEvent(t *testing.T) {
	path, c := newLogged(t)
	c.enlarge()
	c.close()
	isLate := false
	activity := watchThrough(t, path, func(a *Activity, suffix string, op dirwatch.Op) {
		if isLate = isLate || suffix == dbpath.LogSuffix && op == dirwatch.Removed; !isLate {
			a.Note(suffix, op)
		}
	})
	f, replica := openKnown(t, path, activity, Mark{}), &copyOf{}
	replica.follow(t, f)
	c = c.service.connect(path, 0)
	c.do("INSERT INTO t VALUES (2)")
	c.close()
	replica.follow(t, f)
	replica.check(t, c.service.connect(path, 0))
}

// TestTruncationShowsBeforeItsEvent: commits that were not read yet leave the log, and the log is read before Linux has reported that.
func TestTruncationShowsBeforeItsEvent(t *testing.T) {
	for _, locking := range []string{"NORMAL", "EXCLUSIVE"} {
		for _, before := range []string{"SELECT 1", "INSERT INTO t VALUES (2)"} {
			t.Run(locking+" "+before, func(t *testing.T) {
				path, c := newLogged(t, "PRAGMA locking_mode="+locking)
				c.enlarge()
				c.do(before)
				f, replica := open(t, path), &copyOf{}
				replica.follow(t, f)
				c.do("INSERT INTO t VALUES (3)")
				c.do("PRAGMA wal_checkpoint(PASSIVE)")
				mute := func(is bool) {
					f.activity.drain()
					f.activity.update(func() { f.activity.isMuted = is })
				}
				mute(true)
				c.do("PRAGMA wal_checkpoint(TRUNCATE)")
				mute(false)
				replica.follow(t, f)
				f.activity.Note(dbpath.LogSuffix, dirwatch.Written)
				replica.follow(t, f)
				replica.check(t, c)
			})
		}
	}
}

// TestRebuiltIndexLooksTheSame: each index that is made for an empty log has the same header.
func TestRebuiltIndexLooksTheSame(t *testing.T) {
	for _, end := range []string{"killed", "a reader closes last"} {
		t.Run(end, func(t *testing.T) {
			path, c := newLogged(t)
			c.enlarge()
			c.close()
			c = c.service.connect(path, 0)
			c.do("SELECT count(*) FROM t")
			f, replica := open(t, path), &copyOf{}
			replica.follow(t, f)
			c.do("INSERT INTO t VALUES (2)")
			c.do("PRAGMA wal_checkpoint(TRUNCATE)")
			if end != "killed" {
				reader := c.service.connect("file:"+path+"?mode=ro", 0)
				reader.do("SELECT count(*) FROM t")
				c.close()
				reader.close()
			} else if err := c.service.kill(); err != nil {
				t.Fatal(err)
			}
			c = startService(t).connect(path, 0)
			c.do("SELECT count(*) FROM t")
			replica.follow(t, f)
			c.do("PRAGMA user_version=7")
			replica.follow(t, f)
			replica.check(t, c)
		})
	}
}

// TestCloseAfterLogIsRemoved: a File had the log open when it was removed, and is closed before it has read the rest.
func TestCloseAfterLogIsRemoved(t *testing.T) {
	path, c := newLogged(t)
	c.enlarge()
	f, replica := open(t, path), &copyOf{}
	replica.follow(t, f)
	c.do("INSERT INTO t VALUES (2)")
	c.close()
	f.activity.drain()
	if err := errors.Join(f.Tidy(), f.Close()); err != nil {
		t.Fatal(err)
	}
	f = openKnown(t, path, f.activity, f.Mark())
	replica.follow(t, f)
	replica.check(t, c.service.connect(path, 0))
}

// TestCommitOfOldFrames: a transaction has written its frames before the Activity began, and commits after the first read.
func TestCommitOfOldFrames(t *testing.T) {
	path, c := newLogged(t)
	c.enlarge()
	c.do("PRAGMA user_version=7")
	headers := mapFile(t, path+dbpath.IndexSuffix, 2*wal.IndexHeaderSize)
	old := bytes.Clone(headers)
	c.do("INSERT INTO t VALUES (2)")
	committed := bytes.Clone(headers)
	c.do("BEGIN IMMEDIATE") // for the writer's lock
	copy(headers, old)
	f, replica := open(t, path), &copyOf{}
	replica.follow(t, f)
	copy(headers, committed)
	c.do("COMMIT")
	c.do("PRAGMA wal_checkpoint(TRUNCATE)")
	replica.follow(t, f)
	replica.check(t, c)
}

// TestCheckpointShowsBeforeItsEvent: the log was empty when the reading began. A connection that takes no locks of the index, like the last
// one when it closes, has copied the first of two pages.
func TestCheckpointShowsBeforeItsEvent(t *testing.T) {
	const pageSize = 4096
	path, c := newLogged(t, "PRAGMA locking_mode=EXCLUSIVE")
	c.do("CREATE TABLE u AS SELECT 1 AS a")
	c.enlarge()
	pageOfU := mapFile(t, path, 3*pageSize)[2*pageSize:]
	old := bytes.Clone(pageOfU)
	f, replica := open(t, path), &copyOf{}
	changes, err := f.Changes(patientWait)
	if err != nil {
		t.Fatal(err)
	}
	for _, sql := range []string{"BEGIN", "UPDATE t SET a = 2", "UPDATE u SET a = 2", "COMMIT"} {
		c.do(sql)
	}
	f.activity.drain()
	f.activity.update(func() { f.activity.isMuted = true })
	c.do("PRAGMA wal_checkpoint(PASSIVE)")
	copy(pageOfU, old)
	if err := replica.apply(changes); !errors.Is(err, dbformat.ErrChanged) {
		t.Errorf("half of a checkpoint is read with the error %v", err)
	}
}

// TestFirstWriteWithoutJournalShowsBeforeItsEvent: a connection that has had a journal so far has written the first of two pages without.
func TestFirstWriteWithoutJournalShowsBeforeItsEvent(t *testing.T) {
	const pageSize = 4096
	for _, mode := range []string{"MEMORY", "OFF"} {
		t.Run(mode, func(t *testing.T) {
			path, c := newDatabase(t)
			c.do("CREATE TABLE u AS SELECT 1 AS a")
			c.enlarge()
			c.do("PRAGMA journal_mode=" + mode)
			c.do("PRAGMA locking_mode=EXCLUSIVE") // for the lock of a commit that is under way
			pageOfU := mapFile(t, path, 3*pageSize)[2*pageSize:]
			old := bytes.Clone(pageOfU)
			if err := os.Chtimes(path, time.Time{}, time.Now().Add(-time.Minute)); err != nil {
				t.Fatal(err)
			}
			f, replica := open(t, path), &copyOf{}
			changes, err := f.Changes(patientWait)
			if err != nil {
				t.Fatal(err)
			}
			f.activity.update(func() { f.activity.isMuted = true })
			for _, sql := range []string{"BEGIN", "UPDATE t SET a = 2", "UPDATE u SET a = 2", "COMMIT"} {
				c.do(sql)
			}
			copy(pageOfU, old)
			if err := replica.apply(changes); !errors.Is(err, dbformat.ErrChanged) {
				t.Errorf("half of a commit is read with the error %v", err)
			}
		})
	}
}

// TestWriteWithoutEventDuringOpen: the file is written by another name after Open has compared its stamp.
func TestWriteWithoutEventDuringOpen(t *testing.T) {
	path, c := newDatabase(t)
	other := filepath.Join(t.TempDir(), "other.db")
	if err := errors.Join(os.Link(path, other), os.Chtimes(path, time.Time{}, time.Now().Add(-time.Minute))); err != nil {
		t.Fatal(err)
	}
	f, replica := open(t, path), &copyOf{}
	replica.follow(t, f)
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	drain := f.activity.drain
	f.activity.drain = func() {
		f.activity.drain = drain
		c.service.connect(other, 0).do("INSERT INTO t VALUES (2)")
		drain()
	}
	replica.follow(t, openKnown(t, path, f.activity, f.Mark()))
	replica.check(t, c)
}

// TestEmptyLogExcusesNoWriter: a File creates the next log of a large database, also while the service leaves WAL mode.
func TestEmptyLogExcusesNoWriter(t *testing.T) {
	path, c := newDatabase(t, "PRAGMA journal_mode=MEMORY", "PRAGMA cache_size=5")
	c.do("INSERT INTO t VALUES (zeroblob(500000))")
	if err := os.WriteFile(path+dbpath.LogSuffix, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	f, replica := open(t, path), &copyOf{}
	replica.follow(t, f)
	c.do("BEGIN")
	c.do("UPDATE t SET a = randomblob(length(a))")
	if _, err := f.Changes(0); !errors.Is(err, dbdisk.ErrBusy) {
		t.Fatal(err)
	}
}

// TestCheckpointDuringLook: wherever a connection's commit and end fall, only the pages of its log count. A comparison of all pages would
// take long, and take a flipped bit for a write.
func TestCheckpointDuringLook(t *testing.T) {
	const drains = 5 // of the events; the connection can act before and after each
	path, c := newLogged(t)
	c.enlarge()
	c.close()
	f, replica := open(t, path), &copyOf{}
	drain := f.activity.drain
	for commitAt := range 2 * drains {
		for closeAt := commitAt; closeAt < 2*drains; closeAt++ {
			c = c.service.connect(path, 0)
			c.do("SELECT count(*) FROM t")
			replica.follow(t, f)
			step := 0
			act := func() {
				if step == commitAt {
					c.do("INSERT INTO t VALUES (2)")
				}
				if step == closeAt {
					c.close()
				}
				step++
			}
			f.activity.drain = func() { act(); drain(); act() }
			for range drains + 1 {
				f.activity.Note(dbpath.IndexSuffix, dirwatch.Closed) // without any event, the log is not read
				if _, isAll, _ := f.Pending(); isAll {
					t.Errorf("commit at step %d, end at step %d: all pages are compared", commitAt, closeAt)
					break
				}
			}
			f.activity.drain = drain
		}
	}
	replica.follow(t, f)
	replica.check(t, c.service.connect(path, 0))
}

// TestLookWaitsForEvent: Linux sets a file's time when a write begins, and reports the write when it has ended.
func TestLookWaitsForEvent(t *testing.T) {
	for _, test := range []struct {
		locking              string // EXCLUSIVE: for the lock of a checkpoint that is under way
		isReported, wantsAll bool
	}{{"EXCLUSIVE", true, false}, {"EXCLUSIVE", false, true}, {"NORMAL", true, true}} {
		path, c := newLogged(t)
		c.enlarge()
		c.close()
		if err := errors.Join(os.WriteFile(path+dbpath.LogSuffix, nil, 0o600), os.Chtimes(path, time.Time{}, time.Now().Add(-time.Hour))); err != nil {
			t.Fatal(err)
		}
		activity := watchThrough(t, path, func(a *Activity, suffix string, op dirwatch.Op) {
			if suffix != "" {
				a.Note(suffix, op)
			}
		})
		f, replica := openKnown(t, path, activity, Mark{}), &copyOf{}
		replica.follow(t, f)
		c = c.service.connect(path, 0)
		c.do("PRAGMA locking_mode=" + test.locking)
		c.do("INSERT INTO t VALUES (2)")
		c.do("PRAGMA wal_checkpoint(PASSIVE)")
		drain, drains := activity.drain, 0
		activity.drain = func() {
			drain()
			if drains++; drains == 4 && test.isReported { // after the first look
				activity.Note("", dirwatch.Written)
			}
		}
		if _, isAll, _ := f.Pending(); isAll != test.wantsAll {
			t.Errorf("%+v: all pages are compared: %v", test, isAll)
		}
		replica.follow(t, f)
		replica.check(t, c)
	}
}
