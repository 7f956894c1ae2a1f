//go:build linux

package sqlite

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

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
	k := c.here.useKey(c.view.Slot([]byte("ann")), []byte("ann"))
	defer k.release()

	c.applied.Lock()
	addRow(t, c.here.path("ann/a.db"))
	wait.For(t, "the round of the job's write", func() bool {
		c.here.Replicator.mu.Lock()
		defer c.here.Replicator.mu.Unlock()
		return k.databases[0].isSending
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
