//go:build linux

package sqlite

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

// TestClosedFiles: what a service does to a closed database has the same result on the next node.
func TestClosedFiles(t *testing.T) {
	f := func(name string, rows int, do func(t *testing.T, path, other string)) {
		t.Run(name, func(t *testing.T) {
			c, other := newCluster(t, "{key}.db"), filepath.Join(t.TempDir(), "other")
			for range 3 {
				addRow(t, other)
			}
			c.here.succeed("ann", c.here.adding("ann.db"))
			c.here.succeed("ann", func() { do(t, c.here.path("ann.db"), other) })
			c.wantReplicated("ann", rows)
			c.here.wantNoWarnings()
		})
	}
	f("renamed over", 3, func(t *testing.T, path, other string) { check(t, os.Rename(other, path)) })
	f("copied over", 3, func(t *testing.T, path, other string) {
		content, err := os.ReadFile(other)
		check(t, err, os.WriteFile(path, content, 0o600))
	})
	f("deleted", 0, func(t *testing.T, path, _ string) { check(t, os.Remove(path)) })
	f("deleted and created", 1, func(t *testing.T, path, _ string) {
		addRow(t, path)
		check(t, os.Remove(path))
		addRow(t, path)
	})
	f("written by another name", 2, func(t *testing.T, path, other string) {
		check(t, os.Rename(path, other))
		addRow(t, other)
		check(t, os.Rename(other, path))
	})
	f("linked", 4, func(t *testing.T, path, other string) {
		check(t, os.Remove(path), os.Symlink(other, path))
		addRow(t, path)
	})
}

// TestRemovalBeforeItsEvent: a round that finds a file missing before it has read the event replicates the deletion.
func TestRemovalBeforeItsEvent(t *testing.T) {
	c := newCluster(t, "{key}.db")
	c.here.tree.Stop() // only responses and upkeep read events
	c.here.succeed("ann", c.here.adding("ann.db"))
	k := c.here.useKey(c.view.Slot([]byte("ann")), []byte("ann"))
	defer k.release()
	check(t, os.Remove(c.here.path("ann.db")))
	k.runRound(t.Context())
	c.wantReplicated("ann", 0)
}

// TestLinkedDatabase: writes to the file to which a link leads are seen, also after the link was renamed.
func TestLinkedDatabase(t *testing.T) {
	c, target := newCluster(t, "{key}.db"), filepath.Join(t.TempDir(), "large")
	path := c.here.path("ann.db")
	c.here.succeed("ann", func() { check(t, os.Symlink(target, path)); addRow(t, path) })
	c.here.succeed("ann", func() { check(t, os.Rename(path, path+"-away"), os.Rename(path+"-away", path)) })
	c.here.restAll()
	c.here.succeed("bob", func() { addRow(t, target) })
	c.wantReplicated("ann", 2)
}

// TestRenamedDirectory: the databases of a key whose directory is renamed become those of the new key.
func TestRenamedDirectory(t *testing.T) {
	c := newCluster(t, "{key}/*.db")
	c.here.succeed("ann", c.here.adding("ann/main.db"))
	c.here.succeed("ann", func() {
		check(t, os.Mkdir(c.here.path("bob"), 0o700), syscall.Rename(c.here.path("ann"), c.here.path("bob")))
	})
	for key, want := range map[string]int{"ann": 0, "bob": 1} {
		c.move(key, true)
		c.there.succeed(key, func() {
			if got := countRows(t, c.there.path(key+"/main.db")); got != want {
				t.Errorf("%s has %d rows, want %d", key, got, want)
			}
		})
	}
}

func TestModeMoves(t *testing.T) {
	c := newCluster(t, "{key}.db")
	c.here.succeed("ann", c.here.adding("ann.db"))
	c.here.succeed("ann", func() { check(t, os.Chmod(c.here.path("ann.db"), 0o604)) })
	c.wantReplicated("ann", 1)
	if info, err := os.Stat(c.there.path("ann.db")); err != nil || info.Mode() != 0o604 {
		t.Error(info.Mode(), err)
	}
}

// TestUndo: the writes of a request that fails are gone before the next one, which is told by its state. Sockets end.
func TestUndo(t *testing.T) {
	c := newCluster(t, "{key}.db")
	c.here.succeed("ann", c.here.adding("ann.db"))
	c.here.restAll()
	first, socket := c.here.enter("ann"), c.here.enter("ann")
	first.Leave()
	check(t, socket.Settle(t.Context()))
	defer socket.Leave()
	c.refuses.Store(api.NewProblem(api.CodeTooFewInSync, ""))
	if err := c.here.request("ann", c.here.adding("ann.db")); api.CodeOf(err) != api.CodeWriteUndone {
		t.Fatal(err)
	}
	c.refuses.Store(nil)
	<-socket.Undone()
	next := c.here.enter("ann")
	next.Leave()
	if first.State() != socket.State() || next.State() <= first.State() {
		t.Errorf("the states are %d, %d and %d", first.State(), socket.State(), next.State())
	}
	c.here.wantRows("ann", 1)
	c.here.wantNoWarnings()
}

// TestUndoNewFile: a new database that cannot be replicated is kept elsewhere, unless the disk is full: each attempt would fill it further.
func TestUndoNewFile(t *testing.T) {
	for code, isKept := range map[api.Code]bool{api.CodeTooFewInSync: true, api.CodeStorageFull: false} {
		c := newCluster(t, "{key}.db")
		c.refuses.Store(api.NewProblem(code, ""))
		if err := c.here.request("ann", c.here.adding("ann.db")); err == nil {
			t.Errorf("%s: the request succeeds", code)
		}
		c.refuses.Store(nil)
		if c.here.wantRows("ann", 0); isKept {
			c.here.wantKept(api.FileSetAside, "ann.db", 1)
		} else {
			c.here.wantNoWarnings()
		}
	}
}

// TestJobWaitsForReplicas: no request can tell a job that its write is undone, so the write waits.
func TestJobWaitsForReplicas(t *testing.T) {
	c := newCluster(t, "{key}.db")
	c.here.succeed("ann", c.here.adding("ann.db"))
	c.refuses.Store(api.NewProblem(api.CodeTooFewInSync, ""))
	c.here.adding("ann.db")()
	if err := c.here.request("ann", func() {}); api.CodeOf(err) != api.CodeOutcomeUnknown {
		t.Fatal(err)
	}
	c.refuses.Store(nil)
	c.here.wantRows("ann", 2)
	c.wantReplicated("ann", 2)
}

// lateFiles are Files that cannot be replicated yet.
type lateFiles struct{ noFiles }

func (lateFiles) Precede(context.Context, []byte) error {
	return api.NewProblem(api.CodeOutcomeUnknown, "not replicated yet")
}

// TestRowsWaitForFiles: files are never undone, so the rows that follow them are not either.
func TestRowsWaitForFiles(t *testing.T) {
	c := newCluster(t, "{key}.db")
	c.here.succeed("ann", c.here.adding("ann.db"))
	k := c.here.useKey(c.view.Slot([]byte("ann")), []byte("ann"))
	defer k.release()
	setFiles := func(files Files) {
		k.turn.take()
		defer k.turn.end()
		c.here.config.Files = files
	}
	setFiles(lateFiles{})
	c.here.adding("ann.db")()
	if err := c.here.request("ann", func() {}); api.CodeOf(err) != api.CodeOutcomeUnknown {
		t.Fatal(err)
	}
	setFiles(noFiles{})
	c.here.wantRows("ann", 2)
	c.wantReplicated("ann", 2)
}

// betweenRounds makes several changes to a key's files one.
func (n *testNode) betweenRounds(key string, change func()) {
	k := n.useKey(n.view.Slot([]byte(key)), []byte(key))
	defer k.release()
	k.turn.take()
	defer k.turn.end()
	change()
}

// TestAbandon: a process that stops does not wait for replicas that are gone. A response that did must not be sent.
func TestAbandon(t *testing.T) {
	c := newCluster(t, "{key}.db", func(n *testNode) { n.stalls = make(chan struct{}, 100) })
	ctx, clientGone := context.WithCancel(t.Context())
	visit, other, settled := c.here.enter("ann"), c.here.enter("ann"), make(chan error)
	defer visit.Leave()
	defer other.Leave()
	c.here.adding("ann.db")()
	go func() { settled <- visit.Settle(c.here.Lasting(ctx)) }()
	<-c.stalls
	clientGone() // changes nothing
	c.here.Abandon()
	if err := <-settled; api.CodeOf(err) != api.CodeOutcomeUnknown {
		t.Errorf("the response is released with %v", err)
	}
	// What was sent to the replicas may have writes of all requests that were in the service.
	if err := other.Settle(c.here.Lasting(t.Context())); err == nil || !other.Replicated() {
		t.Errorf("another request could be sent again after %v", err)
	}
}

// TestLinkedDirectory: a key's directory may be a link, also one that leads nowhere at first.
func TestLinkedDirectory(t *testing.T) {
	c, target := newCluster(t, "{key}/*.db"), filepath.Join(t.TempDir(), "ann")
	c.here.succeed("ann", func() { check(t, os.Symlink(target, c.here.path("ann"))) })
	c.here.succeed("ann", func() { addRow(t, target+"/main.db") })
	if files, err := c.there.store.Files(c.view.Slot([]byte("ann")), []byte("ann")); err != nil || len(files) != 1 {
		t.Error(files, err)
	}
}

// TestDelayedWriteIsNamed: on a busy node, no client learns which file has to wait. So the operator is told before the response.
func TestDelayedWriteIsNamed(t *testing.T) {
	c := newCluster(t, "{key}.db")
	other := c.here.enter("bob")
	defer other.Leave()
	c.refuses.Store(api.NewProblem(api.CodeTooFewInSync, ""))
	if err := c.here.request("www", c.here.adding("acme.db")); api.CodeOf(err) != api.CodeOutcomeUnknown {
		t.Error(err)
	}
	if warnings := c.here.warningsSoFar(); len(warnings) != 1 || warnings[0].Path != c.here.path("acme.db") {
		t.Errorf("%+v", warnings)
	}
	c.refuses.Store(nil)
	c.here.wantRows("acme", 1)
}

// TestOrphan: a process that still has a database open after its directory has vanished would write to a file that is not watched.
func TestOrphan(t *testing.T) {
	c := newCluster(t, "{key}.db")
	c.here.succeed("ann", c.here.adding("ann.db"))
	c.here.succeed("bob", c.here.adding("bob.db"))
	file, err := os.Open(c.here.path("ann.db"))
	check(t, err)
	service := exec.CommandContext(t.Context(), "sleep", "60")
	service.Stdin = file
	check(t, service.Start(), file.Close(), os.RemoveAll(c.here.data), os.MkdirAll(c.here.data, 0o700))
	c.here.wantRows("bob", 1)
	if _, err := c.here.Enter(t.Context(), c.view.Slot([]byte("ann")), []byte("ann")); api.CodeOf(err) != api.CodeStateUnusable {
		t.Error("a request for the open database:", err)
	}
	check(t, service.Process.Kill())
	_ = service.Wait() // it was killed
	c.here.wantRows("ann", 1)
}

// TestRestAfterWriteWithoutEvent: the ledger does not get the stamp of a write that was not read.
func TestRestAfterWriteWithoutEvent(t *testing.T) {
	c, other := newCluster(t, "{key}.db"), filepath.Join(t.TempDir(), "other")
	c.here.succeed("ann", func() {
		addRow(t, c.here.path("ann.db"))
		check(t, os.Link(c.here.path("ann.db"), other), os.Chtimes(other, time.Time{}, time.Now().Add(-time.Minute)))
	})
	k := c.here.useKey(c.view.Slot([]byte("ann")), []byte("ann"))
	k.turn.take()
	addRow(t, other)
	k.rest()
	k.turn.end()
	k.release()
	c.here.wantRows("ann", 2)
	c.wantReplicated("ann", 2)
}

// TestConfirmBy: an early confirmation counts only for the first part of its own request's response.
func TestConfirmBy(t *testing.T) {
	c := newCluster(t, "{key}.db")
	c.here.succeed("ann", c.here.adding("ann.db"))
	read, refusal := c.here.enter("ann"), api.NewProblem(api.CodeNotConfirmed, "")
	defer read.Leave()
	read.ConfirmBy(func(context.Context) error { return refusal })
	c.here.succeed("ann", func() {})
	for _, want := range []error{refusal, nil} {
		if err := read.Settle(c.here.Lasting(t.Context())); err != want {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

// TestJobAfterUndo: an undo leaves a database alone that the request has not written, so a job that writes it at once loses nothing.
func TestJobAfterUndo(t *testing.T) {
	c := newCluster(t, "{key}/*.db")
	check(t, os.Mkdir(c.here.path("ann"), 0o700))
	c.here.succeed("ann", c.here.adding("ann/a.db"))
	c.here.succeed("ann", c.here.adding("ann/b.db"))
	visit := c.here.enter("ann")
	addRow(t, c.here.path("ann/a.db"))
	visit.files.turn.take() // so that nothing is put back before the job has written
	c.refuses.Store(api.NewProblem(api.CodeStateUnusable, "no"))
	c.here.tree.Drain()
	c.here.Replicator.mu.Lock()
	visit.endAnswering()
	c.here.Replicator.mu.Unlock()
	if _, err := visit.files.serve(c.here.Lasting(t.Context()), busyWait); err == nil {
		t.Error("the write was not refused")
	}
	c.refuses.Store(nil)
	visit.Leave()
	addRow(t, c.here.path("ann/b.db"))
	visit.files.turn.end()
	c.here.succeed("ann", func() {})
	c.move("ann", true)
	c.there.succeed("ann", func() {
		if a, b := countRows(t, c.there.path("ann/a.db")), countRows(t, c.there.path("ann/b.db")); a != 1 || b != 2 {
			t.Errorf("the request's database has %d rows, and the job's %d", a, b)
		}
	})
}
