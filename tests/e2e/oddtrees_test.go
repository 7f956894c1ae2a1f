//go:build e2e && linux

package e2e

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

var (
	oddSeed = flag.Uint64("odd-seed", 0, "the seed of TestOddTrees; by default a fixed one, or with -odd-time a new one")
	oddTime = flag.Duration("odd-time", 0, "for how long TestOddTrees goes on after it has tried each operation once")
)

// oddCluster has two unprivileged nodes with sandboxes. The key odd leaves odd trees, and bob is its neighbour.
type oddCluster struct {
	*evalCluster
	nodes   []*cluster.Process
	outside string // a directory that the nodes may write, and have no reason to
	request string // the id of the last request of odd
	writes  int    // of bob
}

// TestOddTrees: whatever a tenant leaves, each operation ends, nothing outside of its key changes, and its neighbour is served.
func TestOddTrees(t *testing.T) {
	tier.Long(t)
	c, seed := startOdd(t), cmp.Or(*oddSeed, 1)
	if *oddSeed == 0 && *oddTime > 0 {
		seed = rand.Uint64N(1e9) + 1
	}
	t.Log("seed", seed)
	random, operations, before := rand.New(rand.NewPCG(seed, 0)), c.operations(), c.describeOutside()
	rounds := 0
	for began := time.Now(); rounds == 0 || time.Since(began) < *oddTime; rounds++ {
		for _, i := range random.Perm(len(operations)) {
			c.await("odd", "1", "1")
			c.request = c.try("odd", fmt.Sprintf("odd.run(%d, [%q, %q])", random.Uint32(), c.outside, c.outside+"/file")).header.Get("X-Request-Id")
			time.Sleep(time.Duration(random.IntN(120)) * time.Millisecond) // the operation meets the program at any of its steps
			operations[i]()
			c.writeAsNeighbour()
			if now := c.describeOutside(); now != before {
				t.Fatalf("after operation %d, files outside of the key have changed:\n%s\nbefore:\n%s", i, now, before)
			}
			stead(t, c.Cluster, "keys", "restart", "odd") // it forgets the crashes
		}
	}
	t.Log(rounds*len(operations), "trees")
}

func startOdd(t *testing.T) *oddCluster {
	if _, err := exec.LookPath("bwrap"); err != nil {
		t.Skip("bubblewrap is not installed")
	}
	t.Parallel()
	c := &oddCluster{outside: t.TempDir(), evalCluster: &evalCluster{t: t, code: cluster.Share(t, "testdata/tenant"), Cluster: cluster.Start(t, cluster.Options{
		Members: 1, Proxies: 1, State: api.StateManaged, Replicas: 2, ControlArgs: []string{"--slots", "256", "--plan-delay", "100ms"},
	})}}
	bucket, key := t.TempDir(), filepath.Join(c.code, "archive.key")
	stead(t, c.Cluster, "archive", "keygen", key)
	cluster.Expose(t, bucket, c.outside)
	cluster.Give(t, key, bucket, c.outside)
	if err := os.WriteFile(c.outside+"/file", []byte("of the machine"), 0o644); err != nil {
		t.Fatal(err)
	}
	cluster.Give(t, c.outside+"/file")
	for _, id := range []string{"n1", "n2"} {
		args := c.sidecarArgs("{socket}", []string{"--sandbox", "--shared", "CODE", "--archive-key-file", key, "--id", id, "--data-dir", c.Dir(id)})
		c.nodes = append(c.nodes, c.RunUnprivileged(t, c.Dir(id), id, cluster.Binary(t), args...))
	}
	for _, node := range c.nodes {
		stead(t, c.Cluster, "nodes", "wait", node.Name)
	}
	stead(t, c.Cluster, "archive", "enable", "file://"+bucket)
	stead(t, c.Cluster, "keys", "limit", "--default", "--bytes", "20MiB")
	c.await("bob", "1", "1")
	return c
}

func (c *oddCluster) operations() []func() {
	run := func(args ...string) func() { return func() { stead(c.t, c.Cluster, args...) } }
	return []func(){
		run("keys", "restart", "odd"),
		run("keys", "copy", "odd", "copy", "--replace", "--force"),
		func() { _, _ = steadTry(c.t, c.Cluster, "keys", "sql", "odd", "SELECT * FROM t") },                     // it may have no such database
		func() { _, _ = steadTry(c.t, c.Cluster, "slots", "check", fmt.Sprint(c.slotOf("odd"))) },               // the program may be changing its files
		func() { _, _ = steadTry(c.t, c.Cluster, "archive", "restore", "odd", "--before", c.request, "--yes") }, // it may have written nothing
		c.export, c.erase, c.restartNodes,
	}
}

func (c *oddCluster) slotOf(key string) api.Slot {
	detail, err := c.Client.Key(c.t.Context(), []byte(key))
	if err != nil {
		c.t.Fatal(err)
	}
	return detail.Slot
}

func (c *oddCluster) export() {
	out := filepath.Join(c.t.TempDir(), "export")
	defer safedir.RemoveAll(out)
	stead(c.t, c.Cluster, "export", "--directories", out+"/{key}/")
	_ = filepath.Walk(out+"/odd", func(path string, _ os.FileInfo, _ error) error {
		if real, err := filepath.EvalSymlinks(path); err == nil && !strings.HasPrefix(real+"/", out+"/odd/") {
			c.t.Errorf("%s leads to %s", path, real)
		}
		return nil
	})
}

func (c *oddCluster) erase() {
	stead(c.t, c.Cluster, "keys", "delete", "odd", "--erase", "--yes")
	for _, pattern := range []string{"keys/*/odd", "set-aside/*odd*"} {
		if left, _ := filepath.Glob(filepath.Join(filepath.Dir(c.Dir("n1")), "n?", pattern)); len(left) > 0 {
			c.t.Errorf("the erasure has left %q", left)
		}
	}
	c.await("odd", "1", "1")
}

// restartNodes also moves the keys.
func (c *oddCluster) restartNodes() {
	for _, node := range c.nodes {
		node.Stop()
		if code, _ := node.Exited(); code != 0 {
			c.t.Fatalf("a node has ended with %d", code)
		}
		c.writeAsNeighbourWhenServed()
		node.Start()
		stead(c.t, c.Cluster, "nodes", "wait", node.Name)
		c.Settle()
	}
}

func (c *oddCluster) writeAsNeighbourWhenServed() {
	wait.For(c.t, "bob to be served", func() bool { return c.try("bob", "1").status == http.StatusOK })
}

func (c *oddCluster) writeAsNeighbour() {
	c.writes++
	if got := c.eval("bob", `(open("/data/notes", "a").write("x"), os.path.getsize("/data/notes"))[1]`); got != fmt.Sprint(c.writes) {
		c.t.Fatalf("bob has %s of %d writes", got, c.writes)
	}
}

func (c *oddCluster) describeOutside() (text string) {
	for _, path := range []string{c.outside, c.outside + "/file", c.Dir("n1"), c.Dir("n1") + "/keys", c.Dir("n2"), c.Dir("n2") + "/keys"} {
		info, err := os.Lstat(path)
		if err != nil {
			c.t.Fatal(err)
		}
		if text += fmt.Sprintln(path, info.Mode()); strings.HasPrefix(path, c.outside) {
			text += fmt.Sprintln(info.Size(), info.ModTime())
		}
	}
	return text
}
