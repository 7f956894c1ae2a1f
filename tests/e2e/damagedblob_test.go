//go:build e2e

package e2e

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
)

// TestOnlyReplicaLosesBlobs: the node writes them again from the working files. If those differ too, the doctor's command brings the key
// back with what its directory has.
func TestOnlyReplicaLosesBlobs(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := newEvalCluster(t)
	c.sidecar = c.Run(t, "n1", cluster.Binary(t), c.sidecarArgs("{port}", nil)...)
	const photo = `open(os.environ["DATA"] + "/photo", "a+b")`
	const sum = `__import__("zlib").crc32(os.pread((f := ` + photo + `).fileno(), 1 << 24, 100))`
	c.await("acme", "1", "1")
	c.eval("acme", photo+`.write(os.urandom(3_000_001))`)
	want, dir := c.eval("acme", sum), c.eval("acme", `os.environ["DATA"]`)
	c.Await("the log to lose the photo", func(context.Context) bool {
		left, _ := filepath.Glob(c.Dir("n1") + "/log/blobs/*")
		return len(left) == 0
	})
	stopAndLoseBlobs := func() {
		c.sidecar.Stop()
		if err := os.Rename(c.Dir("n1")+"/state/blobs", t.TempDir()+"/blobs"); err != nil {
			t.Fatal(err)
		}
	}

	stopAndLoseBlobs()
	c.sidecar.Start()
	c.await("acme", sum, want)

	stopAndLoseBlobs()
	content, err := os.ReadFile(dir + "/photo")
	if err != nil {
		t.Fatal(err)
	}
	zeroValue(t, dir+"/photo", content[:100])
	c.sidecar.Start()
	awaitDoctorsWords(t, c.Cluster, "stead slots force --diverged --node n1 --yes")
	c.Await("the slot to be forced", func(context.Context) bool {
		_, err := steadTry(t, c.Cluster, "slots", "force", "--diverged", "--node", "n1", "--yes")
		return err == nil
	})
	c.await("acme", sum, want)

	c.sidecar.Stop()
	if err := os.RemoveAll(c.Dir("n1") + "/keys"); err != nil { // so only the store has the photo
		t.Fatal(err)
	}
	c.sidecar.Start()
	c.await("acme", sum, want)
}
