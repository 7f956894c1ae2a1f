package kv

import (
	"bytes"
	"context"
	"crypto/rand"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/wait"
)

// hasBytes reports whether a file below dir has a text, which compression leaves as it is.
func hasBytes(dir, text string) (has bool) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		content, _ := os.ReadFile(path) // it may be gone
		has = has || bytes.Contains(content, []byte(text))
		return nil
	})
	return has
}

// A deleted value leaves the files of the store and the log by itself, also if the node restarts first. Then the node is idle.
func TestDeletedValueIsPurged(t *testing.T) {
	dir, secret, kept := t.TempDir(), rand.Text(), rand.Text()
	server := openServer(t, dir)
	expect(t, "put", do(t, server, "PUT", "/kv/a", rand.Text()+secret+strings.Repeat(rand.Text(), 1000)), 201, "")
	expect(t, "put", do(t, server, "PUT", "/kv/b", kept), 201, "")
	expect(t, "delete", do(t, server, "DELETE", "/kv/a", ""), 204, "")
	if err := server.Close(context.Background()); err != nil || !hasBytes(dir+"/kv", secret) || !hasBytes(dir+"/log", secret) {
		t.Fatalf("the value is not in the store and the log before the purge: %v", err)
	}

	config := testConfig(newTestControl(), dir)
	config.Node.PurgeDelay = 100 * time.Millisecond
	server, err := Open(config)
	if err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the purge", func() bool { return len(server.store.Deletions()) == 0 })
	if err := server.Close(context.Background()); err != nil || hasBytes(dir, secret) {
		t.Errorf("the value is in a file after the purge: %v", err)
	}
	if got := do(t, openServer(t, dir), "GET", "/kv/b", ""); got.body != kept {
		t.Errorf("the other value: %+v", got)
	}
}
