//go:build e2e

package e2e

import (
	"bytes"
	"context"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
)

var fewSlotsAtOnce = []string{"--slots", "256", "--plan-delay", "100ms"}

// TestFlippedBits: stead slots check finds damage under a running node, and so does the background check. The node repairs itself.
// When its disk keeps failing it ends with 78, and other nodes copy its slots from the sound replicas.
func TestFlippedBits(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, Nodes: 3, State: api.StateManaged, Replicas: 2, ControlArgs: fewSlotsAtOnce})
	values := map[string][]byte{}
	for i := range 60 {
		key := keyNumber(i)
		values[string(key)] = bytes.Repeat(key, 100)
		must(t, http.MethodPut, kvURL(c.ProxyAddrs[0], key), values[string(key)])
	}
	if output := stead(t, c, "slots", "check"); !strings.Contains(output, "3 nodes") || !strings.Contains(output, "256 slots") {
		t.Errorf("a sound cluster:\n%s", output)
	}

	flipBits(filepath.Join(c.Dir("n1"), "kv"))
	if output, err := steadTry(t, c, "slots", "check"); err == nil || !strings.Contains(output, "damaged") || !strings.Contains(output, "--replace") {
		t.Errorf("after bits were flipped: %v\n%s", err, output)
	}
	node := c.Nodes[0]
	awaitDoctor(t, c, "warn", "stores", "node n1 has repaired damaged files")
	c.Settle()
	awaitWhole(c, c.Dir("n1"))
	stead(t, c, "slots", "check")

	c.Await("n1 to give up", func(context.Context) bool {
		flipBits(filepath.Join(c.Dir("n1"), "kv"))
		_, _ = steadTry(t, c, "slots", "check")
		return strings.Contains(node.Output(), "the node gives up its slots")
	})
	wantDamaged(t, node)
	awaitGone(t, c, "n1")
	if found := diagnose(t, c); !found.says("warn", "stores", "the data directory of node n1 is damaged") {
		t.Errorf("stead doctor: %+v", found)
	}

	dir := t.TempDir()
	node.Start(append(node.Args(), "--data-dir", dir, "--replace", "--check-every", "2s")...)
	c.Await("n1 to have its share again", func(ctx context.Context) bool {
		shown, err := c.Client.Node(ctx, "n1")
		return err == nil && shown.Slots > 80
	})
	c.Settle()
	c.Await("the background check to find damage", func(context.Context) bool {
		flipBits(filepath.Join(dir, "log", "log")) // again and again: the node may delete a table before it reads it
		return strings.Contains(node.Output(), filepath.Join(dir, "log", "log"))
	})
	c.Settle()
	awaitValues(c, values)
}

// flipBits damages each table of a database.
func flipBits(dir string) {
	paths, _ := filepath.Glob(filepath.Join(dir, "*.sst"))
	for _, path := range paths {
		if file, err := os.OpenFile(path, os.O_WRONLY, 0); err == nil { // the node may have deleted it
			_, _ = file.WriteAt([]byte("damage"), 0)
			_ = file.Close()
		}
	}
}

func wantDamaged(t *testing.T, node *cluster.Process) {
	t.Helper()
	if code := node.Ended(); code != 78 || !strings.Contains(node.Output(), "the data directory is damaged") {
		t.Fatalf("exit code %d\n%s", code, node.Output())
	}
}

// awaitGone waits until every slot has two replicas on other nodes.
func awaitGone(t *testing.T, c *cluster.Cluster, node api.NodeID) {
	t.Helper()
	c.Await("the slots to leave "+string(node), func(ctx context.Context) bool {
		feed, err := c.Client.Slots(ctx)
		return err == nil && !slices.ContainsFunc(feed.Slots, func(slot api.SlotConfig) bool {
			return len(slot.ISR) != 2 || slices.ContainsFunc(slot.ISR, func(r api.Replica) bool { return r.Node == node })
		})
	})
}

// TestFullServiceDisk: the disk of a service's databases fills up. Other replicas serve its slots at once, and then other nodes get them.
func TestFullServiceDisk(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, State: api.StateManaged, Replicas: 2, ControlArgs: fewSlotsAtOnce})
	dir, upstream := filepath.Join(t.TempDir(), "disk"), cluster.FreeAddress(t)
	cluster.SmallDisk(t, dir, "64m")
	args := []string{"sidecar", "--id", "n1", "--listen", cluster.FreeAddress(t), "--control", c.APIs[0], "--data-dir", t.TempDir(),
		"--sqlite", filepath.Join(dir, "{key}.db"), "--upstream", upstream, "--"}
	small := c.RunNode(t, "n1", cluster.Binary(t), slices.Concat(args, strings.Fields(*faultsService), []string{"127.0.0.1", port(upstream), dir})...)
	defer small.Stop() // before the disk is unmounted
	startSQLiteNode(t, c, "n2", true)
	startSQLiteNode(t, c, "n3", true)
	c.Settle()
	values := map[string][]byte{}
	write := func(value string) {
		for i := range 20 {
			values[string(keyNumber(i))] = []byte(value)
			if got := must(t, http.MethodPut, kvURL(c.ProxyAddrs[0], keyNumber(i)), []byte(value)); got.status >= http.StatusBadRequest {
				t.Fatalf("%s: %d %s", value, got.status, got.body)
			}
		}
	}
	write("before")

	cluster.FillDisk(t, dir)
	c.Await("n1 to serve no slot", func(ctx context.Context) bool {
		node, err := c.Client.Node(ctx, "n1")
		return err == nil && node.Slots == 0 && node.Store != nil && node.Store.Full == dir
	})
	write("full")
	awaitGone(t, c, "n1")
	if found := diagnose(t, c); !found.says("warn", "disks", "the disk of node n1 is nearly full") {
		t.Errorf("stead doctor: %+v", found)
	}
	awaitValues(c, values)
}
