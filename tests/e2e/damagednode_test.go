//go:build e2e

package e2e

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
)

// putOrders writes one key after the other, each with a value that can be found in files.
func putOrders(t *testing.T, c *cluster.Cluster, count int) map[string][]byte {
	t.Helper()
	values := map[string][]byte{}
	for i := range count {
		key := fmt.Sprint("order", i)
		values[key] = fmt.Appendf(nil, "<value of %s>", key)
		must(t, http.MethodPut, kvURL(c.ProxyAddrs[0], []byte(key)), values[key])
	}
	return values
}

// zeroValue overwrites a value in the files that match a pattern.
func zeroValue(t *testing.T, pattern string, value []byte) {
	t.Helper()
	paths, _ := filepath.Glob(pattern)
	changed := 0
	for _, path := range paths {
		if content, err := os.ReadFile(path); err == nil && bytes.Contains(content, value) {
			if changed++; os.WriteFile(path, bytes.ReplaceAll(content, value, make([]byte, len(value))), 0o600) != nil {
				t.Fatalf("cannot write %s", path)
			}
		}
	}
	if changed == 0 {
		t.Fatalf("no file %s has %s", pattern, value)
	}
}

func awaitDoctor(t *testing.T, c *cluster.Cluster, level, check, text string) {
	t.Helper()
	c.Await("the doctor to say "+text, func(context.Context) bool { return diagnose(t, c).says(level, check, text) })
}

func awaitDoctorsWords(t *testing.T, c *cluster.Cluster, text string) {
	t.Helper()
	c.Await("the doctor to say "+text, func(context.Context) bool {
		output, _ := steadTry(t, c, "doctor") // it fails because of its findings
		return strings.Contains(output, text)
	})
}

// awaitWhole waits until a node has removed the damaged files that it has kept.
func awaitWhole(c *cluster.Cluster, dir string) {
	c.Await("the kept files to be removed", func(context.Context) bool {
		inStore, _ := filepath.Glob(filepath.Join(dir, "*", "damaged", "*"))
		inLog, _ := filepath.Glob(filepath.Join(dir, "log", "*", "damaged", "*"))
		return len(inStore)+len(inLog) == 0
	})
}

// TestDamageOnOnlyReplica: the node serves the slots that it has whole, and the others when an operator has accepted the loss.
func TestDamageOnOnlyReplica(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, Nodes: 1, State: api.StateManaged, ControlArgs: fewSlotsAtOnce})
	values, node, dir := putOrders(t, c, 60), c.Nodes[0], c.Dir("n1")
	node.Kill()
	zeroValue(t, filepath.Join(dir, "log", "log", "*.log"), values["order7"])
	node.Start()
	awaitDoctor(t, c, "warn", "stores", "damaged files have cost node n1 its replicas of 1 slot")
	awaitDoctor(t, c, "warn", "stores", filepath.Join(dir, "log", "log"))
	awaitDoctorsWords(t, c, "damaged files have cost n1 their only replica")
	slotOf, lost := (&cachingCluster{Cluster: c, t: t}).slotOf, map[string][]byte{}
	for key, value := range values {
		got, err := try(t.Context(), http.MethodGet, kvURL(c.ProxyAddrs[0], []byte(key)), nil)
		isRight := err == nil && bytes.Equal(got.body, value)
		if slotOf(key).Slot == slotOf("order7").Slot { // the hash key is random, so other keys may share the slot
			lost[key], isRight = value, err == nil && got.status == http.StatusServiceUnavailable && bytes.Contains(got.body, []byte("stead doctor"))
		}
		if !isRight {
			t.Errorf("%s: %d %s, %v", key, got.status, got.body, err)
		}
	}
	if kept, _ := filepath.Glob(filepath.Join(dir, "log", "log", "damaged", "first", "*.log")); len(kept) == 0 {
		t.Error("no damaged file is kept")
	}
	node.Kill()
	node.Start()
	c.Await("the node to accept the loss", func(context.Context) bool {
		_, _ = steadTry(t, c, "slots", "force", "--diverged", "--node", "n1", "--yes") // it fails while the node counts as down

		found := diagnose(t, c) // only once: the doctor says neither of a node that is down, and the node may return in between
		return !found.says("warn", "stores", "have cost") && found.says("warn", "stores", "has repaired")
	})
	c.Settle()
	for key, value := range lost {
		must(t, http.MethodPut, kvURL(c.ProxyAddrs[0], []byte(key)), value)
	}
	awaitValues(c, values)
	awaitWhole(c, dir)

	node.Kill()
	if err := os.WriteFile(filepath.Join(dir, "store.json"), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(filepath.Join(dir, "log")); err != nil {
		t.Fatal(err)
	}
	node.Start()
	if wantDamaged(t, node); !strings.Contains(node.Output(), "--replace") {
		t.Errorf("without its identity:\n%s", node.Output())
	}
}

// TestDamageAfterPowerCut: the damaged node returns first, and is alone in sync. It waits for the other replica, and gets its slots back.
func TestDamageAfterPowerCut(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := func(name string, damage func(t *testing.T, dir string, values map[string][]byte)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, Nodes: 2, State: api.StateManaged, Replicas: 2, ControlArgs: fewSlotsAtOnce})
			values, dir := putOrders(t, c, 20), c.Dir("n1")
			c.Nodes[1].Kill()
			c.Await("n1 to be alone in sync", func(ctx context.Context) bool {
				feed, err := c.Client.Slots(ctx)
				return err == nil && !strings.Contains(fmt.Sprint(feed.Slots[0].ISR, feed.Slots[len(feed.Slots)-1].ISR), "n2")
			})
			c.Nodes[0].Kill()
			damage(t, dir, values)
			c.Nodes[0].Start()
			awaitDoctorsWords(t, c, "wait for node n2, which may have them")
			c.Nodes[1].Start()
			c.Settle()
			awaitValues(c, values)
			awaitDoctor(t, c, "warn", "stores", "node n1 has repaired damaged files")
			awaitWhole(c, dir)
			c.Nodes[1].Kill()
			awaitValues(c, values)
		})
	}
	f("a record", func(t *testing.T, dir string, values map[string][]byte) {
		zeroValue(t, filepath.Join(dir, "log", "log", "*.log"), values["order2"])
	})
	f("the log", func(t *testing.T, dir string, _ map[string][]byte) {
		if err := os.RemoveAll(filepath.Join(dir, "log")); err != nil {
			t.Fatal(err)
		}
	})
}
