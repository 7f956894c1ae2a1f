//go:build linux

package sqlite

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/chans"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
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
	k := c.here.roster.use(c.view.Slot([]byte("ann")), []byte("ann"))
	defer k.release()
	check(t, os.Remove(c.here.path("ann.db")))
	k.rounds.work(t.Context())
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

// TestOtherKeys: a response waits for the databases of other keys, also if its request has no key.
func TestOtherKeys(t *testing.T) {
	for _, key := range []string{"office", ""} {
		c := newCluster(t, "{key}.db")
		c.here.succeed("ann", c.here.adding("ann.db"))
		c.here.restAll()
		c.here.succeed(key, func() { c.here.adding("ann.db")(); c.here.adding("bob.db")() })
		c.wantReplicated("ann", 2)
		c.wantReplicated("bob", 1)
	}
}

// TestOtherKeyWithWriter: a response waits for its commit to another key, although an unsafe request for that key is in the service.
func TestOtherKeyWithWriter(t *testing.T) {
	for _, isSafe := range []bool{false, true} {
		c := newAnn(t, 0)
		writer := c.here.enter("ann")
		office := c.here.enter("office")
		if isSafe {
			office.MarkSafe()
		}
		c.here.adding("ann.db")()
		check(t, office.Settle(t.Context()))
		if !writer.Replicated() {
			t.Error("the response has not waited for the write")
		}
		office.Leave()
		writer.Leave()
	}
}

// TestEarlierWriteDelaysNoOtherKey: the replicas never take it, and a later request for another key gets its response.
func TestEarlierWriteDelaysNoOtherKey(t *testing.T) {
	c := newCluster(t, "{key}.db")
	c.stalls = make(chan struct{}, attemptsMax)
	defer c.here.Abandon()
	writer := c.here.enter("ann")
	defer writer.Leave()
	c.here.adding("ann.db")()
	c.here.succeed("office", func() {})
}

// TestResponseJoinsRound: the round has met an open transaction, which may have been the request's. So the response waits for the next.
func TestResponseJoinsRound(t *testing.T) {
	c := newAnn(t, 0)
	r := c.here.Replicator
	k := r.roster.use(c.view.Slot([]byte("ann")), []byte("ann"))
	defer k.release()
	k.turn.take()
	r.mu.Lock()
	k.rounds.changed(true)
	r.mu.Unlock()
	k.rounds.takeChange()
	r.mu.Lock()
	awaited := r.backlog.changesSince(0, nil)
	r.mu.Unlock()
	k.rounds.endChange(true)
	if len(awaited) == 0 || chans.IsClosed(awaited[0]) {
		t.Error("the response leaves before the next round")
	}
	k.turn.end()
	for _, done := range awaited {
		<-done
	}
}

// TestOtherKeyWithPoll: a long poll does not answer for what a request for another key writes.
func TestOtherKeyWithPoll(t *testing.T) {
	c := newCluster(t, "{key}.db")
	c.here.succeed("ann", c.here.adding("ann.db"))
	poll := c.here.enter("ann")
	defer poll.Leave()
	poll.MarkSafe()
	c.here.succeed("office", c.here.adding("ann.db"))
	if !poll.Replicated() {
		t.Error("the response has not waited for the write")
	}
	c.refuses.Store(api.NewProblem(api.CodeTooFewInSync, ""))
	c.here.succeed("office", c.here.adding("ann.db"))
	c.here.wantKept(api.FileSetAside, "ann.db", 3)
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
	k := c.here.roster.use(c.view.Slot([]byte("ann")), []byte("ann"))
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
	k := n.roster.use(n.view.Slot([]byte(key)), []byte(key))
	defer k.release()
	k.turn.take()
	defer k.turn.end()
	change()
}

// TestDamage: bytes that change without SQLite are kept and reported, and the replicas stay as they are.
func TestDamage(t *testing.T) {
	f := func(name string, damage func(content []byte) []byte) {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, "{key}.db")
			path, old := c.here.path("ann.db"), time.Now().Add(-time.Hour)
			c.here.succeed("ann", func() { addRow(t, path); check(t, os.Chtimes(path, old, old)) })
			c.here.restAll()
			content, err := os.ReadFile(path)
			check(t, err)
			write := func() { check(t, os.WriteFile(path, damage(content), 0o600)) }
			if name == "bit" { // a disk flips it without a moment in which the file has a new time
				c.here.betweenRounds("ann", func() { write(); check(t, os.Chtimes(path, old, old)) })
			} else {
				write()
			}
			c.here.wantKept(api.FileDamaged, "ann.db", -1)
			c.here.wantRows("ann", 1)
			c.wantReplicated("ann", 1)
		})
	}
	f("garbage", func(content []byte) []byte { return append(content[:4096], bytes.Repeat([]byte{0xa5}, 4096)...) })
	f("cut", func(content []byte) []byte { return content[:4096] })
	f("emptied", func([]byte) []byte { return nil })
	f("bit", func(content []byte) []byte { return bytes.Replace(content, []byte("=1000"), []byte("=9000"), 1) })
}

// TestDamageWithoutEvent is found when the key is used again.
func TestDamageWithoutEvent(t *testing.T) {
	c := newCluster(t, "{key}.db")
	c.here.succeed("ann", c.here.adding("ann.db"))
	c.here.Close()
	path := c.here.path("ann.db")
	before, err := os.Stat(path)
	content, readErr := os.ReadFile(path)
	check(t, err, readErr, os.WriteFile(path, bytes.Replace(content, []byte("=1000"), []byte("=9000"), 1), 0o600))
	check(t, os.Chtimes(path, time.Time{}, before.ModTime()))
	c.here.start()
	c.here.wantRows("ann", 1)
	c.here.wantKept(api.FileDamaged, "ann.db", 0)
}

// TestEncrypted: the error names the file, and is none after which a client tries again. Attempts do not fill the disk.
func TestEncrypted(t *testing.T) {
	c := newCluster(t, "{key}.db")
	for range 2 {
		err := c.here.request("ann", func() { check(t, os.WriteFile(c.here.path("ann.db"), bytes.Repeat([]byte("secret"), 2000), 0o600)) })
		if api.CodeOf(err) != api.CodeStateUnusable || !strings.Contains(err.Error(), c.here.path("ann.db")) {
			t.Fatal(err)
		}
	}
	if _, err := c.here.Enter(t.Context(), c.view.Slot([]byte("ann")), []byte("ann")); api.CodeOf(err) != api.CodeStateUnusable {
		t.Fatal(err)
	}
}

// TestDamageDuringRound: the request that has ruined a database gets its error, also from a round that had begun before it entered.
func TestDamageDuringRound(t *testing.T) {
	c := newCluster(t, "{key}/*.db")
	c.here.succeed("ann", c.here.adding("ann/a.db"))
	c.here.succeed("ann", c.here.adding("ann/b.db"))
	k := c.here.roster.use(c.view.Slot([]byte("ann")), []byte("ann"))
	defer k.release()

	c.applied.Lock()
	addRow(t, c.here.path("ann/a.db"))
	wait.For(t, "the round of the job's write", func() bool {
		c.here.Replicator.mu.Lock()
		defer c.here.Replicator.mu.Unlock()
		return k.databases[0].sender.isSending
	})
	visit := c.here.enter("ann")
	defer visit.Leave()
	check(t, os.WriteFile(c.here.path("ann/b.db"), bytes.Repeat([]byte("secret"), 2000), 0o600))
	settled := make(chan error)
	go func() { settled <- visit.Settle(c.here.Lasting(t.Context())) }()
	wait.For(t, "the response", func() bool { return !k.isAnswering() })
	c.applied.Unlock()

	if err := <-settled; api.CodeOf(err) != api.CodeStateUnusable {
		t.Error(err)
	}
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

// TestDelayedWriteIsNamed: if no request can be failed for a write that has to wait, the operator is told before the response.
func TestDelayedWriteIsNamed(t *testing.T) {
	c := newCluster(t, "{key}.db")
	other := c.here.enter("bob")
	defer other.Leave()
	c.refuses.Store(api.NewProblem(api.CodeTooFewInSync, ""))
	c.here.succeed("www", c.here.adding("acme.db"))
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

// TestJobFailsNoRequest: a job that goes on writing to a key that has moved away is named, and other keys are served.
func TestJobFailsNoRequest(t *testing.T) {
	tier.Long(t)
	c := newCluster(t, "{key}.db")
	c.here.succeed("ann", c.here.adding("ann.db"))
	job, err := os.Open(c.here.path("ann.db"))
	check(t, err)
	defer job.Close()
	c.move("ann", true)
	c.there.succeed("ann", c.there.adding("ann.db"))
	c.here.placeAll()
	addRow(t, c.here.path("ann.db"))
	addRow(t, c.here.path("ann.db"))
	wait.For(t, "the warning", func() bool { return len(c.here.warningsSoFar()) > 0 })
	c.here.restAll()
	c.here.succeed("bob", c.here.adding("ann.db"))
	wait.For(t, "the next warning", func() bool { return len(c.here.warningsSoFar()) > 1 })
	if copies, err := os.ReadDir(filepath.Join(c.here.dir, "aside")); err != nil || len(copies) != 1 {
		t.Error("each write leaves another copy:", copies, err)
	}
}

// TestOwnRemovalIsNoJob: a request that writes to a key of another node fails, also just after the sidecar has removed the key's file.
func TestOwnRemovalIsNoJob(t *testing.T) {
	c := newCluster(t, "{key}.db")
	c.move("ann", true)
	for range 3 { // more rows than the request adds: the key's node would accept a file that equals its own
		c.there.succeed("ann", c.there.adding("ann.db"))
	}
	k := c.here.roster.use(c.view.Slot([]byte("ann")), []byte("ann"))
	defer k.release()
	check(t, os.WriteFile(c.here.path("ann.db"), nil, 0o600), os.Remove(c.here.path("ann.db")))
	if err := c.here.request("bob", func() { c.here.adding("ann.db")(); c.here.adding("ann.db")() }); api.CodeOf(err) != api.CodeStateUnusable {
		t.Error(err)
	}
}

// TestRestAfterWriteWithoutEvent: the ledger does not get the stamp of a write that was not read.
func TestRestAfterWriteWithoutEvent(t *testing.T) {
	c, other := newCluster(t, "{key}.db"), filepath.Join(t.TempDir(), "other")
	c.here.succeed("ann", func() {
		addRow(t, c.here.path("ann.db"))
		check(t, os.Link(c.here.path("ann.db"), other), os.Chtimes(other, time.Time{}, time.Now().Add(-time.Minute)))
	})
	k := c.here.roster.use(c.view.Slot([]byte("ann")), []byte("ann"))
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
	if _, err := visit.files.rounds.serve(c.here.Lasting(t.Context()), busyWait); err == nil {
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
