//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/archive/bucket"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// archiveEvery is the --every of tests. A round of the archiver then takes 1.2 s.
const archiveEvery = "20ms"

// testArchive is a key file, and a directory for archives.
type testArchive struct {
	key     archive.Key
	keyFile string
	dir     string
	url     string // of dir
}

func newTestArchive(t *testing.T) *testArchive {
	t.Helper()
	a := &testArchive{key: archive.NewKey(), keyFile: filepath.Join(t.TempDir(), "archive.key"), dir: t.TempDir()}
	a.url = "file://" + a.dir
	if err := os.WriteFile(a.keyFile, []byte(a.key.Text()+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return a
}

// nodeArgs returns the flags that a node or sidecar needs.
func (a *testArchive) nodeArgs() []string { return []string{"--archive-key-file", a.keyFile} }

// enable enables the archive, and returns when it has all slots.
func (a *testArchive) enable(t *testing.T, c *cluster.Cluster, flags ...string) api.ArchiveSettings {
	t.Helper()
	stead(t, c, append([]string{"archive", "enable", a.url, "--every", archiveEvery}, flags...)...)
	return *archiveStatusOf(t, c).Settings
}

// open opens an archive in the directory.
func (a *testArchive) open(id string) *archive.Archive {
	return archive.Open(bucket.Dir(a.dir), a.key, id)
}

// startArchiveCluster starts one member, one proxy and key-value nodes with the archive's key. It does not enable the archive.
func startArchiveCluster(t *testing.T, a *testArchive, nodes int, controlArgs ...string) *cluster.Cluster {
	t.Helper()
	c := cluster.Start(t, cluster.Options{
		Members: 1, Proxies: 1, Nodes: nodes, State: api.StateManaged, Replicas: min(nodes, 2), NodeArgs: a.nodeArgs(),
		ControlArgs: append([]string{"--slots", "256", "--plan-delay", "100ms"}, controlArgs...),
	})
	stead(t, c, "nodes", "wait")
	return c
}

func archiveStatusOf(t *testing.T, c *cluster.Cluster) (status api.ArchiveStatus) {
	t.Helper()
	wait.NoError(t, func() (err error) {
		status, err = c.Client.ArchiveStatus(t.Context())
		return err
	})
	return status
}

// awaitArchived waits until the committed catalog has all that was acknowledged before the call. No client may write meanwhile.
func (a *testArchive) awaitArchived(t *testing.T, c *cluster.Cluster) api.ArchiveStatus {
	t.Helper()
	var status api.ArchiveStatus
	began := time.Now()
	wait.NoError(t, func() error {
		nodes, err := c.Client.Nodes(t.Context())
		if err != nil {
			return err
		}
		// A node makes its report before it sends the beat, and sends the next beat after the response.
		isStale := func(n api.Node) bool {
			return n.Status != api.NodeDown && (n.LastBeat == nil || time.Since(began)-time.Duration(*n.LastBeat) < 2*api.NodeBeatInterval)
		}
		if status = archiveStatusOf(t, c); slices.ContainsFunc(nodes.Nodes, isStale) || !status.IsComplete() || status.Lag == nil || *status.Lag > 0 {
			return fmt.Errorf("the nodes have not uploaded everything: %+v", status)
		}
		uploads, err := bucket.Dir(a.dir).List(t.Context(), status.Settings.ID+"/in/")
		if len(uploads) > 0 {
			return fmt.Errorf("%d uploads are not merged: %+v", len(uploads), status)
		}
		return err
	})
	return archiveStatusOf(t, c)
}
