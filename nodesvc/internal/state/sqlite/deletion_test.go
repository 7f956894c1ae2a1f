//go:build linux

package sqlite

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/ledger"
	"github.com/stead-io/stead/tests/wait"
)

// newTenants returns a cluster with some keys that have one row each.
func newTenants(t *testing.T, count int) (c *cluster, keys []string) {
	c = newCluster(t, "{key}.db")
	for i := range count {
		keys = append(keys, fmt.Sprint("tenant", i))
		c.here.succeed(keys[i], c.here.adding(keys[i]+".db"))
	}
	return c, keys
}

func (n *testNode) removeAll(keys []string) {
	for _, key := range keys {
		check(n.t, os.Remove(n.path(key+".db")))
	}
}

// holdOpen has another process keep a file open, until the test ends or calls release.
func holdOpen(t *testing.T, path string) (release func()) {
	file, err := os.Open(path)
	check(t, err)
	service := exec.Command("sleep", "60")
	service.Stdin = file
	check(t, service.Start(), file.Close())
	release = sync.OnceFunc(func() {
		check(t, service.Process.Kill())
		_ = service.Wait() // it was killed
	})
	t.Cleanup(release)
	return release
}

// TestRemovedDirectory: a request that ends while rm is at work does not take its database along.
func TestRemovedDirectory(t *testing.T) {
	c, keys := newTenants(t, 2*fewMax)
	visit, settled := c.here.enter(keys[0]), make(chan error)
	c.here.removeAll(keys[:len(keys)-1])
	go func() { settled <- visit.Settle(c.here.Lasting(t.Context())) }()
	select {
	case err := <-settled:
		t.Fatal("the request has not waited:", err)
	case <-time.After(quietStray):
	}
	check(t, os.RemoveAll(c.here.data))
	if err := <-settled; api.CodeOf(err) != api.CodeWriteUndone {
		t.Error(err)
	}
	visit.Leave()
	for _, key := range keys {
		c.wantReplicated(key, 1)
	}
}

// TestReaderMakesFileAgain: its empty file replaces no database. If all were gone, it has kept rm from removing the directory.
func TestReaderMakesFileAgain(t *testing.T) {
	for _, count := range []int{1, 2 * fewMax} {
		c, keys := newTenants(t, count)
		visit := c.here.enter(keys[0])
		visit.MarkSafe()
		c.here.removeAll(keys)
		check(t, os.WriteFile(c.here.path(keys[0]+".db"), nil, 0o600))
		if err := visit.Settle(c.here.Lasting(t.Context())); api.CodeOf(err) != api.CodeWriteUndone {
			t.Error(err)
		}
		visit.Leave()
		for _, key := range keys {
			c.here.wantRows(key, 1)
		}
		for _, key := range keys {
			c.wantReplicated(key, 1)
		}
	}
}

// TestServiceDeletesAll: that is replicated without a warning, although no request for their keys explains it.
func TestServiceDeletesAll(t *testing.T) {
	c, keys := newTenants(t, 3)
	c.here.succeed("", func() { c.here.removeAll(keys) })
	for _, key := range keys {
		c.wantReplicated(key, 0)
	}
	c.here.wantNoWarnings()
}

// TestRequestAfterDeletion: a request that follows a job's deletion begins with no database, and does not bring the former one back.
func TestRequestAfterDeletion(t *testing.T) {
	c, keys := newTenants(t, 1)
	c.here.succeed(keys[0], c.here.adding(keys[0]+".db"))
	c.here.removeAll(keys)
	c.here.succeed(keys[0], c.here.adding(keys[0]+".db"))
	c.wantReplicated(keys[0], 1)
	c.here.wantNoWarnings()
}

// TestRequestReplacesLastDatabase: a job has just deleted the node's only other database. Together they are no rm.
func TestRequestReplacesLastDatabase(t *testing.T) {
	c, keys := newTenants(t, 2)
	c.here.succeed(keys[1], c.here.adding(keys[1]+".db"))
	c.here.removeAll(keys[:1])
	c.here.succeed(keys[1], func() {
		c.here.removeAll(keys[1:])
		addRow(t, c.here.path(keys[1]+".db"))
	})
	c.wantReplicated(keys[0], 0)
	c.wantReplicated(keys[1], 1)
	c.here.wantNoWarnings()
}

// TestWaitForWaveEndsWithHold: a request that waits for a job's deletions does not keep its slot from moving.
func TestWaitForWaveEndsWithHold(t *testing.T) {
	c, keys := newTenants(t, 1)
	later := time.Now().Add(time.Hour)
	c.here.Replicator.mu.Lock()
	c.here.wave = &wave{began: later, end: later, strayedAt: later}
	c.here.Replicator.mu.Unlock()
	held, endHold := context.WithCancel(t.Context())
	endHold()
	key := []byte(keys[0])
	if _, err := c.here.Enter(held, c.view.Slot(key), key); api.CodeOf(err) != api.CodeSlotMoving {
		t.Error(err)
	}
}

// TestDeletionInRequestHardlyWaits, also if one follows another.
func TestDeletionInRequestHardlyWaits(t *testing.T) {
	c, keys := newTenants(t, 3)
	for i, key := range keys {
		visit := c.here.enter(key)
		c.here.removeAll(keys[i : i+1])
		if w, err := visit.files.list()[0].awaitWave(); err != nil || w.end.Sub(w.began) > quietLone {
			t.Fatal(w, err)
		}
		check(t, visit.Settle(c.here.Lasting(t.Context())))
		visit.Leave()
		c.wantReplicated(key, 0)
	}
	c.here.wantNoWarnings()
}

// TestOpenDatabaseVanishes: the service has not deleted a file that it still has open, and must not write to it.
func TestOpenDatabaseVanishes(t *testing.T) {
	c, keys := newTenants(t, 1)
	path := c.here.path(keys[0] + ".db")
	release := holdOpen(t, path)
	c.here.removeAll(keys)
	wait.For(t, "the file to be put back", func() bool { return isFile(path) })
	if _, err := c.here.Enter(t.Context(), c.view.Slot([]byte(keys[0])), []byte(keys[0])); api.CodeOf(err) != api.CodeStateUnusable {
		t.Error("a request for the open database:", err)
	}
	release()
	c.wantReplicated(keys[0], 1)
}

// TestRemovalUnderRequests: each key has an unsafe request, and the deletions wait for each other all the same.
func TestRemovalUnderRequests(t *testing.T) {
	c, keys := newTenants(t, 2*fewMax)
	var visits []*Visit
	for _, key := range keys {
		visits = append(visits, c.here.enter(key))
		defer visits[len(visits)-1].Leave()
	}
	c.here.removeAll(keys)
	c.here.tree.Drain()
	c.here.Replicator.mu.Lock()
	w := c.here.wave
	count, lasts := len(w.deleted), w.end.Sub(w.began)
	c.here.Replicator.mu.Unlock()
	if count != len(keys) || lasts < quietStray {
		t.Errorf("a wave of %d deletions lasts for %v", count, lasts)
	}
}

// TestInodeIsUsedAgain: an open database of another key is no orphan, even if it has the name and the inode of a deleted one.
func TestInodeIsUsedAgain(t *testing.T) {
	c := newCluster(t, "{key}/data.db")
	check(t, os.Mkdir(c.here.path("a"), 0o700), os.Mkdir(c.here.path("b"), 0o700))
	c.here.succeed("a", c.here.adding("a/data.db"))
	check(t, os.Link(c.here.path("a/data.db"), c.here.path("b/data.db")))
	holdOpen(t, c.here.path("b/data.db"))
	if orphans := findOrphans(c.here.config.Pattern, c.here.matcher, c.here.ledger.All()); len(orphans) > 0 {
		t.Errorf("%+v", orphans)
	}
}

// TestInodeIsUsedElsewhere: of two open files with a database's name and inode, the one that was moved away is an orphan. A newer one is not.
func TestInodeIsUsedElsewhere(t *testing.T) {
	c, keys := newTenants(t, 1)
	name := keystate.Name{Slot: c.view.Slot([]byte(keys[0])), Key: []byte(keys[0])}
	e, _ := c.here.ledger.Get(name)
	path := c.here.path(keys[0] + ".db")
	if dbfile.BornAt(path) == 0 {
		t.Skip("the file system does not say when a file was created")
	}
	moved := filepath.Join(t.TempDir(), keys[0]+".db")
	check(t, os.Rename(path, moved))
	backup := filepath.Join(t.TempDir(), keys[0]+".db")
	wait.For(t, "the next tick of the file system's clock", func() bool {
		check(t, os.RemoveAll(backup), os.WriteFile(backup, nil, 0o600))
		return dbfile.BornAt(backup) > e.NotedAt
	})

	for path, want := range map[string]int{moved: 1, backup: 0} {
		holdOpen(t, path)
		e.Mark.Inode = dbfile.InodeOf(path) // a test cannot choose the inode of a new file
		orphans := findOrphans(c.here.config.Pattern, c.here.matcher, func(yield func(keystate.Name, ledger.Entry) bool) { yield(name, e) })
		if len(orphans) != want {
			t.Errorf("%s: %+v", path, orphans)
		}
	}
}

// TestOrphanAfterClockWentBack: a deleted file that is open is an orphan, also if it seems newer than its entry.
func TestOrphanAfterClockWentBack(t *testing.T) {
	c, keys := newTenants(t, 1)
	name := keystate.Name{Slot: c.view.Slot([]byte(keys[0])), Key: []byte(keys[0])}
	e, _ := c.here.ledger.Get(name)
	e.NotedAt -= int64(time.Hour)
	holdOpen(t, c.here.path(keys[0]+".db"))
	c.here.removeAll(keys)
	if orphans := findOrphans(c.here.config.Pattern, c.here.matcher, func(yield func(keystate.Name, ledger.Entry) bool) { yield(name, e) }); len(orphans) != 1 {
		t.Errorf("%+v", orphans)
	}
}

// TestResetOutsideOfRequests: SQLite builds the same file each time, and that is no older copy.
func TestResetOutsideOfRequests(t *testing.T) {
	c, keys := newTenants(t, 1)
	path := c.here.path(keys[0] + ".db")
	for range 3 {
		c.here.succeed("", func() {
			check(t, os.Remove(path))
			addRow(t, path)
		})
		c.here.wantRows(keys[0], 1)
		c.here.succeed(keys[0], c.here.adding(keys[0]+".db"))
	}
	c.wantReplicated(keys[0], 2)
}

// TestFirstRequestDeletes: a directory that the sidecar has just made for a database is watched before the service can delete it.
func TestFirstRequestDeletes(t *testing.T) {
	c := newCluster(t, "{key}/db/main.db")
	for i := range 30 {
		key := fmt.Sprint("tenant", i)
		c.move(key, false)
		check(t, os.MkdirAll(c.here.path(key+"/db"), 0o700))
		c.here.succeed(key, c.here.adding(key+"/db/main.db"))
		c.move(key, true)
		c.there.succeed(key, func() { check(t, os.Remove(c.there.path(key+"/db/main.db")), os.Remove(c.there.path(key+"/db"))) })
	}
	c.there.wantNoWarnings()
}
