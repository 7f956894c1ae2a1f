//go:build bench && linux

package bench

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

var splitMegabytes = flag.String("split-megabytes", "100,1000", "sizes of the source")

// splitSource makes 1 MB for each unit of its argument. The rows of a tenant are spread over the whole file, as if they had come over time.
const splitSource = `
CREATE TABLE tenants (id INTEGER PRIMARY KEY, name TEXT NOT NULL);
CREATE TABLE projects (id INTEGER PRIMARY KEY AUTOINCREMENT, tenant INTEGER NOT NULL REFERENCES tenants, title TEXT NOT NULL);
CREATE TABLE tasks (id INTEGER PRIMARY KEY, project INTEGER NOT NULL REFERENCES projects, due REAL, is_done INTEGER, text TEXT);
INSERT INTO tenants SELECT value, 'tenant ' || value FROM generate_series(1, %[2]d);
INSERT INTO projects SELECT value, 1 + value %% %[2]d, 'project ' || value FROM generate_series(1, 20000);
INSERT INTO tasks SELECT value, 1 + value * 7919 %% 20000, value / 7.0, value %% 2, hex(randomblob(100)) FROM generate_series(1, %[1]d * 4130);
CREATE INDEX projects_of_tenant ON projects (tenant);
CREATE INDEX tasks_of_project ON tasks (project);`

// TestSplit measures stead import --split --dry-run, beside the sqlite3 shell's dump and reload of the same file. The time is that of the
// split with its checks, which the command reports. The memory and the reads also cover the checks of the import.
func TestSplit(t *testing.T) {
	if _, err := exec.LookPath("sqlite3"); err != nil {
		t.Skip("needs the sqlite3 shell")
	}
	c := cluster.Start(t, cluster.Options{
		RealTimers: true, Members: 1, State: api.StateManaged, ControlArgs: []string{"--keys", "path:/notes/{key}", "--plan-delay", "100ms"},
	})
	served, upstream := t.TempDir(), cluster.FreeAddress(t)
	c.RunNode(t, "n1", cluster.Binary(t), "sidecar", "--id", "n1", "--listen", cluster.FreeAddress(t), "--control", c.APIs[0],
		"--data-dir", c.Dir("n1"), "--sqlite", filepath.Join(served, "{key}.db"), "--health", "", "--upstream", upstream, "--",
		"python3", "../../examples/notes-python/app.py", upstream[len("127.0.0.1:"):], served)
	c.Settle()

	var table figures
	table.add("source, MB", "databases", "split, s", "dump and reload, s", "ratio", "CPU of the dry run, s", "CPU of the shell, s", "memory, MB", "read, MB")
	for text := range strings.SplitSeq(*splitMegabytes, ",") {
		var megabytes int
		if _, err := fmt.Sscan(text, &megabytes); err != nil {
			t.Fatalf("-split-megabytes: %v", err)
		}
		for _, databases := range []int{64, 10_000} {
			t.Run(fmt.Sprintf("%d MB into %d", megabytes, databases), func(t *testing.T) { measureSplit(t, c, &table, megabytes, databases) })
		}
	}
	table.print("one SQLite database into many, without the upload")
}

func measureSplit(t *testing.T, c *cluster.Cluster, table *figures, megabytes, databases int) {
	dir := t.TempDir()
	run := func(program string, args ...string) (output []byte, state *os.ProcessState) {
		command := exec.Command(program, args...)
		command.Dir, command.Env, command.Stderr = dir, append(os.Environ(), c.Environment()...), os.Stderr
		output, err := command.Output()
		if err != nil {
			t.Fatalf("%s: %v\n%.2000s", program, err, output)
		}
		return output, command.ProcessState
	}
	run("sqlite3", "app.db", fmt.Sprintf(splitSource, megabytes, databases))
	size := diskUsed(dir)

	begun := time.Now()
	_, shell := run("sh", "-c", "sqlite3 app.db .dump | sqlite3 reloaded.db")
	reload := time.Since(begun).Seconds()

	before := bytesReadWithChildren(t)
	output, split := run(cluster.Binary(t), "import", "--split", "app.db", "--by", "tenants.id", "--by", "projects.tenant", "--dry-run", "-o", "json")
	read := bytesReadWithChildren(t) - before
	var result struct {
		Copied  int
		Seconds float64 `json:"split_seconds"`
	}
	if err := json.Unmarshal(output, &result); err != nil || result.Copied != databases {
		t.Fatalf("%d databases, %v", result.Copied, err)
	}
	cpu := func(p *os.ProcessState) string { return fmt.Sprintf("%.1f", (p.UserTime() + p.SystemTime()).Seconds()) }
	table.add(size/1e6, databases, fmt.Sprintf("%.1f", result.Seconds), fmt.Sprintf("%.1f", reload), fmt.Sprintf("%.2f", result.Seconds/reload),
		cpu(split), cpu(shell), split.SysUsage().(*syscall.Rusage).Maxrss*1024/1e6, read/1e6)
}

// bytesReadWithChildren returns what this process and its ended children have read from files and sockets.
func bytesReadWithChildren(t *testing.T) (bytes int64) {
	counters, err := os.ReadFile("/proc/self/io")
	if err == nil {
		_, err = fmt.Sscanf(string(counters), "rchar: %d", &bytes)
	}
	if err != nil {
		t.Fatal(err)
	}
	return bytes
}
