package controlplane

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// TestRestartedMemberDoesNotNameItsEarlierCluster restarts a member that was stopped while the snapshot of another cluster
// was restored. Until it knows that, its state is that of the earlier cluster.
func TestRestartedMemberDoesNotNameItsEarlierCluster(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := &cluster{t: t, dir: t.TempDir(), edit: func(config *Config) {
		config.SnapshotInterval, config.SnapshotThreshold, config.TrailingLogs = 200*time.Millisecond, 10, 5
	}}
	c.open()
	for i := range 20 {
		c.expect(http.StatusCreated, "", "POST", "/v1/nodes", registration(fmt.Sprintf("n%d", i), 1+i))
	}
	wait.For(t, "a Raft snapshot", func() bool {
		found, err := os.ReadDir(filepath.Join(c.members[0].config.DataDir, "snapshots"))
		return err == nil && len(found) > 0
	})
	earlier := c.members[0].first.local.State().Cluster
	c.stop(0)
	if status, body := c.sendSnapshot(c.leading(), "?force=other-cluster", c.foreignSnapshot()); status != http.StatusOK {
		t.Fatalf("%d %s", status, body)
	}
	restored := c.leading().first.local.State().Cluster
	c.stop(1)
	c.stop(2)

	f := func(path string, want int) {
		t.Helper()
		response, _ := roundTrip(t, c.members[0], "GET", path, nil)
		if named := response.Header.Get(api.HeaderCluster); response.StatusCode != want || named != "" {
			t.Errorf("%s: %d from cluster %q, want %d without a cluster", path, response.StatusCode, named, want)
		}
	}
	c.start(0)
	wait.For(t, "the state of the Raft snapshot", func() bool { return c.members[0].first.local.State().Cluster == earlier })
	f("/livez", 200)
	f("/readyz", 503)
	f("/v1/ring", 503)
	f("/v1/ring?consistency=stale", 200)
	if named := c.members[0].first.local.directory.Message().Self.Cluster; named != "" {
		t.Errorf("it tells other members that it belongs to %s", named)
	}

	c.start(1)
	c.start(2)
	for i := range c.members {
		wait.For(t, "the member to name the restored cluster", func() bool {
			response, _ := roundTrip(t, c.members[i], "GET", "/livez", nil)
			named := api.ClusterID(response.Header.Get(api.HeaderCluster))
			if named != "" && named != restored {
				t.Fatalf("member %d names cluster %s, want %s", i, named, restored)
			}
			return named == restored
		})
	}
}

// foreignSnapshot returns a snapshot of another cluster.
func (c *cluster) foreignSnapshot() []byte {
	c.t.Helper()
	config := c.config(0)
	config.Name, config.DataDir, config.Join, config.Expect = "x1", c.t.TempDir(), nil, 1
	other := c.openWith(config)
	defer func() { _ = other.Close(c.t.Context()) }()
	wait.For(c.t, "the other cluster", other.first.local.IsLeader)
	_, snapshot := roundTrip(c.t, other, "GET", "/v1/snapshot", nil)
	return snapshot
}
