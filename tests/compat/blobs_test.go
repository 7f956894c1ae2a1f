package compat

import (
	"crypto/rand"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// largeContent returns new bytes that do not compress, and are enough for a blob in every kind of store.
func largeContent() []byte {
	content := make([]byte, 3<<20)
	_, _ = rand.Read(content) // it never fails
	return content
}

func putLarge(t *testing.T, proxy, path string) entry {
	t.Helper()
	return put(t, proxy, entry{Path: path, Type: "image/jpeg", Value: largeContent()})
}

// put stores an entry, and returns it as clients must see it then.
func put(t *testing.T, proxy string, e entry) entry {
	t.Helper()
	got := send(t, "PUT", "http://"+proxy+e.Path, e.Value, "Content-Type", e.Type)
	if got.status != http.StatusCreated && got.status != http.StatusNoContent {
		t.Fatalf("PUT %s: %d %s", e.Path, got.status, got.body)
	}
	e.Status, e.ETag = http.StatusOK, got.header.Get("ETag")
	return e
}

// blobDirs returns the directories of blobs beside the databases of some nodes.
func blobDirs(dir, nodes string) []string {
	ofStores, _ := filepath.Glob(filepath.Join(dir, nodes, "*", "blobs")) // the patterns are valid
	ofLogs, _ := filepath.Glob(filepath.Join(dir, nodes, "log", "*", "blobs"))
	return append(ofStores, ofLogs...)
}

// checkRecordedBlobs checks that a release has left blobs beside each of some databases.
func checkRecordedBlobs(t *testing.T, dir string, databases ...string) {
	t.Helper()
	for _, database := range databases {
		blobs, err := os.ReadDir(filepath.Join(dir, database, "blobs"))
		if len(blobs) == 0 {
			t.Errorf("%s has no blobs: %v", database, err)
		}
	}
}

// awaitBlobs writes until the log and the store of each node have blobs. The replicas must agree then.
func awaitBlobs(t *testing.T, control, dir string, nodes []*cluster.Process, writeLarge func()) {
	t.Helper()
	wait.For(t, "blobs in the log and the store of each node", func() bool {
		writeLarge()
		return !slices.ContainsFunc(nodes, func(node *cluster.Process) bool { return len(blobDirs(dir, node.Name)) < 2 })
	})
	stead(t, "slots", "check", "--control", control)
}
