//go:build linux

package sqlite

import (
	"os"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/tests/wait"
)

// leave moves a key to the second node, and has the first one remove its files.
func (c *cluster) leave(key string) {
	c.move(key, true)
	k := c.here.useKey(c.view.Slot([]byte(key)), []byte(key))
	defer k.release()
	wait.For(c.t, "the files to go", func() (isDone bool) {
		k.ifFree(func() { isDone = k.remove() })
		return isDone
	})
}

// wantOutdated puts a key in place, as a request does.
func (n *testNode) wantOutdated(key string, want bool) {
	n.t.Helper()
	n.enter(key).Leave()
	if got := n.IsOutdated([]byte(key)); got != want {
		n.t.Errorf("%s is outdated: %v", key, got)
	}
}

// delete deletes a key's database, as an operator does.
func (n *testNode) delete(key string) {
	name := keystate.Name{Key: []byte(key)}
	check(n.t, n.replace(n.t.Context(), replacement{name: name, before: func(*keystate.Database) (bool, error) { return true, nil }}))
}

// TestKeyReturns: it is outdated only if the process has used it, and it has changed since.
func TestKeyReturns(t *testing.T) {
	read := func(n *testNode) { n.succeed("ann", func() {}) }
	write := func(n *testNode) { n.succeed("ann", n.adding("ann.db")) }
	writeAcross := func(n *testNode) { n.succeed("office", n.adding("ann.db")) }
	nothing := func(*testNode) {}
	f := func(name string, readsAll bool, before, elsewhere func(*testNode), want bool) {
		t.Run(name, func(t *testing.T) {
			c := newAnn(t, 0)
			c.here.FollowProcess(readsAll)
			before(c.here)
			c.leave("ann")
			elsewhere(c.there)
			if c.here.IsOutdated(nil) {
				t.Error("a key that is away needs a restart")
			}
			c.move("ann", false)
			c.here.wantOutdated("ann", want)
			c.here.FollowProcess(readsAll)
			c.here.wantOutdated("ann", false)
		})
	}
	f("read, and changed", false, read, write, true)
	f("written for another key, and changed", false, writeAcross, write, true)
	f("deleted", false, read, func(n *testNode) { n.delete("ann") }, true)
	f("unchanged", false, write, read, false)
	f("not used", false, nothing, write, false)
	f("not used, with --caches", true, nothing, write, true)
}

// TestKeyWithoutDatabase: the process may remember that there were no rows. But a sign-up after such a request restarts nothing.
func TestKeyWithoutDatabase(t *testing.T) {
	c := newCluster(t, "{key}.db")
	c.here.FollowProcess(false)
	c.here.wantRows("ann", 0)
	c.leave("ann")
	c.there.succeed("ann", c.there.adding("ann.db"))
	c.move("ann", false)
	c.here.wantOutdated("ann", true)

	c.here.wantRows("bob", 0)
	c.there.succeed("", c.there.adding("bob.db"))
	c.here.wantRows("bob", 1)
	c.here.wantOutdated("bob", false)
}

// TestDeletedKeyIsNotDue: it needs a restart only when it is used again.
func TestDeletedKeyIsNotDue(t *testing.T) {
	c := newAnn(t, 0)
	c.here.FollowProcess(false)
	c.here.wantRows("ann", 1)
	c.here.delete("ann")
	c.here.wantOutdated("ann", true)
	if _, err := os.Stat(c.here.path("ann.db")); err == nil || c.here.DueKeys() != 0 {
		t.Errorf("%v; %d keys are due", err, c.here.DueKeys())
	}
}

// TestFence: what the process saves for an outdated key is set aside.
func TestFence(t *testing.T) {
	c := newAnn(t, 0)
	c.here.FollowProcess(false)
	c.here.Fence()
	c.here.wantRows("ann", 1)
	c.leave("ann")
	c.there.succeed("ann", c.there.adding("ann.db"))
	c.move("ann", false)
	c.here.wantOutdated("ann", true)
	if due := c.here.DueKeys(); due != 1 {
		t.Errorf("%d keys are due", due)
	}
	c.here.betweenRounds("ann", c.here.adding("ann.db"))
	check(t, c.here.Flush(t.Context()))
	c.here.wantKept(api.FileSetAside, "ann.db", 3)
	c.wantReplicated("ann", 2)
}
