//go:build e2e && linux

package e2e

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// TestOneToMany: docs/one-to-many.md works as it is.
func TestOneToMany(t *testing.T) {
	t.Parallel()
	steps := tutorialSteps(t)
	needProgramsOf(t, steps...)
	arguments, _ := devArguments(steps[1])
	dev(t, func(stdout *bufio.Reader, _ string) {
		summary := readSummary(t, stdout)
		command := "STEAD_CONTROL=" + strings.TrimPrefix(summary.Control[0].API, "http://") + " bin/stead"
		followTutorial(t, slices.Delete(steps, 1, 2), append(devPorts(summary), "bin/stead", command, "bin/old", "old", "bin/n4.log", "n4.log",
			"8000", port(cluster.FreeAddress(t)), "7503", port(cluster.FreeAddress(t)))...)
	}, arguments...)
}

// TestSlotColumn: that page's recipe for --hooks gives each row the slot of its key.
func TestSlotColumn(t *testing.T) {
	t.Parallel()
	needPrograms(t, "python3", "sqlite3")
	c := cluster.Start(t, cluster.Options{Members: 1, State: api.StateHooks})
	file := fillKV(t, 300)
	script := "export " + strings.Join(c.Environment(), " ") + "\n" + strings.Replace(tutorialSteps(t)[0].script, "stead ", cluster.Binary(t)+" ", 1)
	if err := runShell(t, filepath.Dir(file), script); err != nil {
		t.Fatal(err)
	}
	view, err := c.Client.Ring(t.Context())
	rows, queryErr := exec.Command("sqlite3", file, "SELECT key, slot FROM kv").Output()
	if err != nil || queryErr != nil || strings.Count(string(rows), "\n") != 300 {
		t.Fatalf("%v, %v, %s", err, queryErr, rows)
	}
	for row := range strings.FieldsSeq(string(rows)) {
		if key, slot, _ := strings.Cut(row, "|"); slot != fmt.Sprint(view.Slot([]byte(key))) {
			t.Fatalf("%s has the slot %q, want %d", key, slot, view.Slot([]byte(key)))
		}
	}
}

// fillKV returns a file of examples/kv-python, in which the keys from k0 on have the value 0.
func fillKV(t *testing.T, keys int) string {
	const script = `import sqlite3, sys
with sqlite3.connect(sys.argv[1]) as db:
    db.execute("CREATE TABLE kv (key TEXT PRIMARY KEY, value BLOB)")
    db.executemany("INSERT INTO kv VALUES (?, ?)", ((f"k{i}", b"0") for i in range(int(sys.argv[2]))))`
	file := filepath.Join(t.TempDir(), "kv.db")
	if output, err := exec.Command("python3", "-c", script, file, fmt.Sprint(keys)).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	return file
}

// TestFullServerBecomesMany splits an unchanged server with 200,000 keys. After a join, a drain and a kill under load, every key has its
// last acknowledged value.
func TestFullServerBecomesMany(t *testing.T) {
	tier.Long(t)
	const keys, groups, writers = 200_000, 16, 4
	c := startGrouped(t, 3, groupedPrograms, "--groups", fmt.Sprint(groups), "--replicas", "3")
	stead(t, c, "import", "--split", fillKV(t, keys), "--by", "kv.key")
	load := &kvLoad{t: t, proxy: c.ProxyAddrs[0], values: slices.Repeat([]string{"0"}, keys)}
	ctx, stop := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	defer writing.Wait()
	defer stop()
	for writer := range writers {
		writing.Go(func() { load.write(ctx, writer, writers) })
	}
	load.await()
	fourth := addGrouped(t, c, "n4", groupedPrograms)
	c.Settle()
	if listed := stead(t, c, "keys"); strings.Count(listed, " n4") != groups/4 {
		t.Errorf("after the join, the groups are\n%s", listed)
	}
	load.await()
	stead(t, c, "nodes", "drain", "n1")
	awaitChanges(t, c.Client)
	load.await()
	fourth.Kill()
	load.await()
	stop()
	writing.Wait()
	load.check(stead(t, c, "keys", "sql", "--all", "SELECT key || '=' || CAST(value AS TEXT) AS pair FROM kv", "-o", "csv"), groups)
	t.Logf("%d writes were acknowledged, and %d attempts have failed", load.written.Load(), load.failed.Load())
}

// kvLoad writes through a proxy. Each key has one writer.
type kvLoad struct {
	t               *testing.T
	proxy           string
	values          []string // the last acknowledged ones
	written, failed atomic.Int64
}

// write reads and changes every step-th key. It repeats a write until that is acknowledged.
func (l *kvLoad) write(ctx context.Context, first, step int) {
	for turn := 0; ctx.Err() == nil; turn++ {
		i := (first + step*(turn*7919%500)*97) % len(l.values)
		key, value := fmt.Sprint("k", i), fmt.Sprint(turn+1)
		got := askValue(http.DefaultClient, http.MethodGet, l.proxy, key, "")
		if isProblem := strings.HasPrefix(got, "{"); !isProblem && got != l.values[i] {
			l.t.Errorf("%s has the value %q, want %q", key, got, l.values[i])
		}
		for askValue(http.DefaultClient, http.MethodPut, l.proxy, key, value) != value && l.t.Context().Err() == nil && !l.t.Failed() {
			l.failed.Add(1)
		}
		l.values[i] = value
		l.written.Add(1)
	}
}

func (l *kvLoad) await() {
	least := l.written.Load() + 200
	wait.For(l.t, "further writes", func() bool { return l.written.Load() >= least })
}

// check compares all rows, as lines of GROUP,…,KEY=VALUE, with the acknowledged values.
func (l *kvLoad) check(rows string, groups api.Groups) {
	found := map[string]string{}
	for _, row := range strings.Fields(rows)[1:] {
		found[row[strings.LastIndex(row, ",")+1:]], _, _ = strings.Cut(row, ",")
	}
	for i, value := range l.values {
		key := fmt.Sprint("k", i)
		if group := string(groups.Of([]byte(key))); found[key+"="+value] != group {
			l.t.Fatalf("%s lacks %s=%s; %d rows were found", group, key, value, len(found))
		}
	}
	if len(found) != len(l.values) {
		l.t.Errorf("there are %d rows for %d keys", len(found), len(l.values))
	}
}
