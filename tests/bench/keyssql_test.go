//go:build bench && linux

package bench

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

var (
	sqlDatabases = flag.Int("sql-databases", 10_000, "number of SQLite databases that a query reads")
	sqlRounds    = flag.Int("sql-rounds", 5, "how often Stead and the loop take turns")
)

const sqlStatement = "SELECT count(*), max(text) FROM note"

// sqliteLoop prints the same rows as stead keys sql --all -o csv. It starts no other process than sqlite3.
const sqliteLoop = `for file in *.db; do printf '%s,' "${file%.db}"; sqlite3 -readonly -csv "$file" "$0"; done`

// measureQuery compares stead keys sql --all with a shell's loop of the command sqlite3 over the files that were imported. They take
// turns, and must print the same rows.
func measureQuery(t *testing.T) {
	if _, err := exec.LookPath("sqlite3"); err != nil {
		t.Skip("sqlite3 is not installed")
	}
	files := smallDatabases(t, *sqlDatabases)
	c := startNotesSidecars(t)
	run := func(name string, args ...string) (lines []string, seconds float64) {
		t.Helper()
		var stderr strings.Builder
		command, began := exec.Command(name, args...), time.Now()
		command.Dir, command.Env, command.Stderr = files, append(os.Environ(), c.Environment()...), &stderr
		output, err := command.Output()
		if err != nil {
			t.Fatalf("%s %q: %v\n%s", name, args, err, &stderr)
		}
		return slices.Collect(strings.Lines(string(output))), time.Since(began).Seconds()
	}
	run(cluster.Binary(t), "import", "--sqlite", files+"/{key}.db")

	var ours, theirs []float64
	for range *sqlRounds {
		got, took := run(cluster.Binary(t), "keys", "sql", "--all", "-o", "csv", sqlStatement)
		want, tookLoop := run("sh", "-c", sqliteLoop, sqlStatement)
		slices.Sort(got[1:])
		if slices.Sort(want); len(want) != *sqlDatabases || !slices.Equal(got[1:], want) {
			t.Fatalf("Stead has printed %d rows, the loop %d, and they differ", len(got)-1, len(want))
		}
		ours, theirs = append(ours, took), append(theirs, tookLoop)
	}
	var table figures
	table.add("", "median, s", "slowest, s", "times as fast as the loop")
	seconds := func(value float64) string { return fmt.Sprintf("%.2f", value) }
	table.add("stead keys sql --all", seconds(median(ours)), seconds(slices.Max(ours)), fmt.Sprintf("%.1f", medianRatio(theirs, ours)))
	table.add("loop of sqlite3", seconds(median(theirs)), seconds(slices.Max(theirs)), "1.0")
	table.print(fmt.Sprintf("a query over %d databases of 20 rows, three nodes, two replicas, %d rounds", *sqlDatabases, *sqlRounds))
}

// smallDatabases returns a directory with databases that differ from each other. They have a rollback journal, which is faster for the loop.
func smallDatabases(t *testing.T, count int) string {
	const script = `import sqlite3, sys
for n in range(int(sys.argv[2])):
    db = sqlite3.connect(f"{sys.argv[1]}/tenant-{n}.db")
    db.executescript("PRAGMA synchronous = OFF; CREATE TABLE note (text)")
    db.executemany("INSERT INTO note VALUES (?)", ([f"note-{n}-{i}-" + "x" * 100] for i in range(20)))
    db.commit()
    db.close()`
	dir := t.TempDir()
	if output, err := exec.Command("python3", "-c", script, dir, fmt.Sprint(count)).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	return dir
}

// startNotesSidecars starts a cluster with three nodes of examples/notes-python.
func startNotesSidecars(t *testing.T) *cluster.Cluster {
	served := t.TempDir()
	c := cluster.Start(t, cluster.Options{
		RealTimers: true,
		Members:    1, State: api.StateManaged, Replicas: 2, ControlArgs: []string{"--keys", "path:/notes/{key}", "--plan-delay", "100ms"},
	})
	for i := range 3 {
		id, upstream := fmt.Sprint("n", i+1), cluster.FreeAddress(t)
		c.RunNode(t, id, cluster.Binary(t), "sidecar", "--id", id, "--listen", cluster.FreeAddress(t), "--control", c.APIs[0],
			"--data-dir", c.Dir(id), "--sqlite", filepath.Join(served, id, "{key}.db"), "--health", "", "--upstream", upstream, "--",
			"python3", "../../examples/notes-python/app.py", upstream[len("127.0.0.1:"):], filepath.Join(served, id))
	}
	c.Settle()
	return c
}
