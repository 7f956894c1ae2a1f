//go:build bench && linux

package bench

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

var (
	importDatabases = flag.Int("import-databases", 200, "number of SQLite databases")
	importKilobytes = flag.Int("import-kilobytes", 10_000, "size of each")
)

// TestImport measures how long it takes to bring the SQLite databases of a single machine into a cluster with two replicas, to find
// them equal, and to get them out again. It compares them row by row at the end.
func TestImport(t *testing.T) {
	old, served, out := t.TempDir(), t.TempDir(), t.TempDir()
	script := func(args ...string) {
		t.Helper()
		if output, err := exec.Command("python3", append([]string{"../e2e/testdata/databases.py"}, args...)...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", args, err, output)
		}
	}
	script("make", old, fmt.Sprint(*importDatabases), fmt.Sprint(*importKilobytes))

	c := cluster.Start(t, cluster.Options{
		RealTimers: true,
		Members:    1, State: api.StateManaged, Replicas: 2, ControlArgs: []string{"--keys", "path:/notes/{key}", "--plan-delay", "100ms"},
	})
	var nodes []*cluster.Process
	for i := range 3 {
		id, upstream := fmt.Sprint("n", i+1), cluster.FreeAddress(t)
		nodes = append(nodes, c.RunNode(t, id, cluster.Binary(t), "sidecar", "--id", id, "--listen", cluster.FreeAddress(t), "--control", c.APIs[0],
			"--data-dir", c.Dir(id), "--sqlite", filepath.Join(served, id, "{key}.db"), "--health", "", "--upstream", upstream, "--",
			"python3", "../../examples/notes-python/app.py", upstream[len("127.0.0.1:"):], filepath.Join(served, id)))
	}
	c.Settle()

	var table figures
	table.add("", "time", "MB/s", "CPU of the nodes, s", "written to disk, MB")
	megabytes := float64(diskUsed(old)) / 1e6
	run := func(what string, args ...string) {
		t.Helper()
		before, begun := workOf(t, nodes...), time.Now()
		command := exec.Command(cluster.Binary(t), args...)
		command.Env = append(os.Environ(), c.Environment()...)
		if output, err := command.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", what, err, output)
		}
		took, after := time.Since(begun), workOf(t, nodes...)
		table.add(what, took.Round(100*time.Millisecond), int(megabytes/took.Seconds()),
			fmt.Sprintf("%.1f", (after.cpu-before.cpu).Seconds()), (after.written-before.written)/1e6)
	}
	run("stead import", "import", "--sqlite", old+"/{key}.db")
	run("again: all are equal", "import", "--sqlite", old+"/{key}.db")
	run("stead export", "export", "--sqlite", out+"/{key}.db")
	script("compare", old, out)
	table.print(fmt.Sprintf("%d databases, %.0f MB, three nodes, two replicas", *importDatabases, megabytes))
}
