//go:build bench && linux

package bench

import (
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/cluster"
)

var (
	copyKilobytes = flag.Int("copy-kilobytes", 10_000, "size of the SQLite database that is copied, in kB")
	copyRounds    = flag.Int("copy-rounds", 9, "how often the copy and export with import take turns")
)

// measureCopy compares stead keys copy with an export of the key and an import under another name. They take turns. At the end, each
// copy must have the rows of the source.
func measureCopy(t *testing.T) {
	const script = "../e2e/testdata/databases.py"
	binary, source := cluster.Binary(t), t.TempDir()
	c := startTenantsCluster(t, binary, func(address, dir string) []string {
		_, port, _ := net.SplitHostPort(address) // the address is valid
		return []string{"python3", "testdata/visits.py", port, dir}
	}, 0)
	run := func(name string, args ...string) (seconds float64) {
		t.Helper()
		command, began := exec.Command(name, args...), time.Now()
		command.Env = append(os.Environ(), c.Environment()...)
		if output, err := command.CombinedOutput(); err != nil {
			t.Fatalf("%s %q: %v\n%s", name, args, err, output)
		}
		return time.Since(began).Seconds()
	}
	export := func(key, as string) (dir string, seconds float64) {
		dir = t.TempDir()
		seconds = run(binary, "export", key, "--sqlite", dir+"/{key}.db")
		if err := os.Rename(filepath.Join(dir, key+".db"), filepath.Join(dir, as+".db")); err != nil {
			t.Fatal(err)
		}
		return dir, seconds
	}
	run("python3", script, "make", source, "1", fmt.Sprint(*copyKilobytes))
	run(binary, "import", "--sqlite", source+"/{key}.db")

	var ours, theirs []float64
	for round := range *copyRounds {
		ours = append(ours, run(binary, "keys", "copy", "tenant-0", fmt.Sprint("copy-", round)))
		dir, took := export("tenant-0", fmt.Sprint("imported-", round))
		theirs = append(theirs, took+run(binary, "import", "--sqlite", dir+"/{key}.db"))
	}
	for round := range *copyRounds {
		dir, _ := export(fmt.Sprint("copy-", round), "tenant-0")
		run("python3", script, "compare", source, dir)
	}
	file, err := os.Stat(filepath.Join(source, "tenant-0.db"))
	if err != nil {
		t.Fatal(err)
	}
	var table figures
	table.add("", "median, s", "slowest, s", "times as fast as export and import")
	seconds := func(value float64) string { return fmt.Sprintf("%.2f", value) }
	table.add("stead keys copy", seconds(median(ours)), seconds(slices.Max(ours)), fmt.Sprintf("%.1f", medianRatio(theirs, ours)))
	table.add("stead export KEY, stead import", seconds(median(theirs)), seconds(slices.Max(theirs)), "1.0")
	table.print(fmt.Sprintf("a copy of an SQLite database of %.1f MB, two nodes, two replicas, %d rounds", float64(file.Size())/1e6, *copyRounds))
}
