//go:build linux

package sqlite

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/chans"
	"github.com/stead-io/stead/nodesvc/internal/state/crosswrites"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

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
	k := r.useKey(c.view.Slot([]byte("ann")), []byte("ann"))
	defer k.release()
	k.turn.take()
	r.mu.Lock()
	k.noteChange(true, crosswrites.Writes{})
	r.mu.Unlock()
	k.takeChange()
	r.mu.Lock()
	awaited := r.changesSince(0, nil)
	r.mu.Unlock()
	k.endChange(true)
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

// besideOthers calls during while requests of two other keys are in the service, and returns how many of them fail.
func (n *testNode) besideOthers(during func()) (failed int) {
	visits := []*Visit{n.enter("cy"), n.enter("dora")}
	during()
	for _, visit := range visits {
		if visit.Settle(n.t.Context()) != nil {
			failed++
		}
		visit.Leave()
	}
	return failed
}

// TestSecondKeyIsRefused: a request fails without its write to another key of the node, also beside other requests.
func TestSecondKeyIsRefused(t *testing.T) {
	c := newAnn(t, 0)
	c.refuses.Store(api.NewProblem(api.CodeTooFewInSync, ""))
	c.here.besideOthers(func() {
		if err := c.here.request("office", c.here.adding("ann.db")); api.CodeOf(err) != api.CodeOutcomeUnknown {
			t.Error(err)
		}
	})
	c.here.succeed("bob", func() {})
}

// TestOwnTroubleFailsNoNeighbour: neither a key's refused write does, nor the sidecar's creation of its file.
func TestOwnTroubleFailsNoNeighbour(t *testing.T) {
	c := newCluster(t, "{key}.db")
	c.move("ann", true)
	c.there.succeed("ann", c.there.adding("ann.db"))
	failed := c.here.besideOthers(func() {
		c.move("ann", false)
		c.refuses.Store(api.NewProblem(api.CodeTooFewInSync, ""))
		if c.here.request("ann", c.here.adding("ann.db")) == nil {
			t.Error("a refused write has succeeded")
		}
	})
	if failed > 0 {
		t.Errorf("%d neighbours fail", failed)
	}
}

// TestJobOnBusyNode: the node always has requests. A job's write to a key that has moved away fails none of them.
func TestJobOnBusyNode(t *testing.T) {
	c := newAnn(t, 0)
	c.here.succeed("eve", c.here.adding("eve.db"))
	failed := c.here.besideOthers(c.here.adding("eve.db"))
	c.move("ann", true)
	c.there.succeed("ann", func() { c.there.adding("ann.db")(); c.there.adding("ann.db")() })
	failed += c.here.besideOthers(c.here.adding("ann.db"))
	c.here.wantKept(api.FileSetAside, "ann.db", 2)
	if failed > 0 {
		t.Errorf("%d neighbours fail", failed)
	}
}

// TestKeptConnectionToStrayFile: the service has jobs. A file that it has made for a key of another node does not become theirs.
func TestKeptConnectionToStrayFile(t *testing.T) {
	c := newAnn(t, 0)
	c.here.besideOthers(c.here.adding("ann.db"))
	c.move("acme", true)
	for range 4 { // more rows than the stray file gets: the key's node would accept a file that equals its own
		c.there.succeed("acme", c.there.adding("acme.db"))
	}
	kept, err := os.Create(c.here.path("acme.db"))
	check(t, err)
	defer kept.Close()
	for range 3 {
		if failed := c.here.besideOthers(c.here.adding("acme.db")); failed != 2 {
			t.Fatalf("%d of two requests fail", failed)
		}
	}
}

// TestOwnRemovalIsNoJob: a request that writes to a key of another node fails, also just after the sidecar has removed the key's file.
func TestOwnRemovalIsNoJob(t *testing.T) {
	c := newCluster(t, "{key}.db")
	c.move("ann", true)
	for range 3 { // more rows than the request adds: the key's node would accept a file that equals its own
		c.there.succeed("ann", c.there.adding("ann.db"))
	}
	k := c.here.useKey(c.view.Slot([]byte("ann")), []byte("ann"))
	defer k.release()
	check(t, os.WriteFile(c.here.path("ann.db"), nil, 0o600), os.Remove(c.here.path("ann.db")))
	if err := c.here.request("bob", func() { c.here.adding("ann.db")(); c.here.adding("ann.db")() }); api.CodeOf(err) != api.CodeStateUnusable {
		t.Error(err)
	}
}
