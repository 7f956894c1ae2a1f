//go:build e2e && linux

package e2e

import (
	"bytes"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// TestSnapshotOfFormerOwner restores a snapshot from before a name has changed its owner: first into new members, then into the running cluster.
func TestSnapshotOfFormerOwner(t *testing.T) {
	t.Parallel()
	c := startReleases(t, cluster.Options{NodeArgs: []string{"--ttl", "20s"}}, 1)
	for _, key := range []string{"acme", "gone", "stays"} {
		c.run("domains add old-" + key + ".test " + key) // before the key exists
		c.run("keys create " + key)
		c.run("keys limit " + key + " --rate 77/s")
	}
	c.want("stays/add/sue", "0||sue|")
	c.run("keys pin acme --node n1")
	c.run("keys suspend acme --reason ann-reason")
	snapshot := c.snapshotWithOwners()
	c.run("keys delete gone --yes")
	c.run("keys delete acme --yes")
	c.run("keys create acme")
	c.want("acme/add/bob", "0||bob|")
	wantNothingOfAnn := func() {
		t.Helper()
		c.awaitServed("acme")
		c.awaitServed("stays")
		seen := c.run("keys show acme") + c.run("keys suspended") + c.run("domains")
		for _, trace := range []string{"old-acme.test", "old-gone.test", "77/s", "ann-reason"} {
			if strings.Contains(seen, trace) {
				t.Errorf("the restore has brought %q back:\n%s", trace, seen)
			}
		}
		if pins, err := c.Client.Pins(t.Context()); err != nil || len(pins.Pins) > 0 {
			t.Errorf("the pins are %+v: %v", pins, err)
		}
		c.run("keys show stays", "old-stays.test", "77/s")
		if page := c.pageOfHost("old-stays.test"); !strings.Contains(page, "sue") {
			t.Errorf("the host of a key that has kept its owner has: %s", page)
		}
		c.want("acme/", "0||bob|")
	}

	c.recoverFrom(snapshot)
	wait.For(t, "the node to have confirmed all owners", func() bool {
		if page := c.pageOfHost("old-acme.test"); strings.Contains(page, "bob") {
			t.Fatalf("the former owner's host leads to the new owner: %s", page)
		}
		list, err := c.Client.Restrictions(t.Context())
		return err == nil && len(list.Keys) == 0
	})
	wantNothingOfAnn()
	c.run("ring history", "deleted after the snapshot")

	c.run("keys limit acme --rate 88/s")
	c.run("snapshot restore --yes " + snapshot)
	awaitRecovered(c.Cluster)
	wantNothingOfAnn()
	c.run("keys show acme", "88/s")
}

// snapshotWithOwners saves a snapshot, once the leader knows the owner of each name.
func (c *releaseCluster) snapshotWithOwners() (path string) {
	c.t.Helper()
	var content []byte
	wait.For(c.t, "the leader to know the owners", func() bool {
		body, err := c.Client.Snapshot(c.t.Context())
		if err != nil {
			return false
		}
		defer body.Close()
		content, _ = io.ReadAll(body) // a part does not decode
		state, err := fsm.DecodeState(bytes.NewReader(content))
		return err == nil && len(state.Tenants().OwnerQuestions().Unknown) == 0
	})
	path = filepath.Join(c.t.TempDir(), "snapshot")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		c.t.Fatal(err)
	}
	return path
}

func (c *releaseCluster) awaitServed(key string) {
	c.t.Helper()
	wait.For(c.t, "the key "+key, func() bool { return must(c.t, http.MethodPost, c.url(key+"/"), nil).status == http.StatusOK })
}

// pageOfHost returns the body of a host's first page, which may be an error.
func (c *releaseCluster) pageOfHost(host string) string {
	c.t.Helper()
	return string(must(c.t, http.MethodPost, c.url(""), nil, "Host", host).body)
}
