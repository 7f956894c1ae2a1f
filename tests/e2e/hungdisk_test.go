//go:build e2e

package e2e

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

// TestHungDisk: a node whose disk hangs is marked as down, and up again once the disk works. A FIFO without a reader
// replaces the canary file: opening it blocks, as on a dead disk.
func TestHungDisk(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, ControlArgs: planAtOnce})
	dir := t.TempDir()
	c.AddNode("--data-dir", dir, "--ttl", "1s")
	c.Settle()
	status := func(want api.NodeStatus) func(context.Context) bool {
		return func(ctx context.Context) bool {
			node, err := c.Client.Node(ctx, "n1")
			return err == nil && node.Status == want
		}
	}
	file := filepath.Join(dir, "canary")
	// The name is never free, or the node would create the file again.
	if err := errors.Join(os.Link(file, file+".good"), syscall.Mkfifo(file+".hung", 0o600), os.Rename(file+".hung", file)); err != nil {
		t.Fatal(err)
	}
	logTime(t, "disk hung to node down", c.Await("the node to be down", status(api.NodeDown)))
	reader, err := os.OpenFile(file, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	if err := os.Rename(file+".good", file); err != nil {
		t.Fatal(err)
	}
	logTime(t, "disk back to node up", c.Await("the node to be up", status(api.NodeUp)))
}

// TestFullDiskIsNoHungDisk: a node whose disk is merely full stays up.
func TestFullDiskIsNoHungDisk(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "disk")
	cluster.SmallDisk(t, dir, "128m") // three write-ahead logs take 54 MiB, and the reserve a quarter
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, ControlArgs: planAtOnce})
	node := c.AddNode("--data-dir", dir, "--ttl", "1s")
	c.Settle()
	put(t, c, "key", 1) // after this the node has nothing to write
	cluster.FillDisk(t, dir)
	for full := time.Now(); time.Since(full) < 3*time.Second; time.Sleep(100 * time.Millisecond) {
		if seen, err := c.Client.Node(t.Context(), "n1"); err != nil || seen.Status != api.NodeUp {
			t.Fatalf("on a full disk: %+v, %v", seen, err)
		}
	}
	cluster.FreeDisk(t, dir)
	node.Stop() // before the disk is unmounted
}
