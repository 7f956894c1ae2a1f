//go:build e2e

package e2e

import (
	"database/sql"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

// openSource makes a database of notes whose rows are all in its log, and keeps it open.
func openSource(t *testing.T, path string) *sql.DB {
	t.Helper()
	db, err := sql.Open("sqlite", path)
	if err == nil {
		t.Cleanup(func() { _ = db.Close() })
		_, err = db.Exec(`PRAGMA journal_mode = WAL; CREATE TABLE owner (id INTEGER PRIMARY KEY, name); CREATE TABLE note (text);
			INSERT INTO owner VALUES (1, 'ann'), (2, 42), (3, 'ann'); INSERT INTO note VALUES ('first'), ('second'), ('third')`)
	}
	if err != nil {
		t.Fatal(err)
	}
	return db
}

var splitRules = []string{"--by", "owner.name", "--follow", "note.rowid=owner.id"}

// checkSplit runs stead import --split, and checks how many databases it has sent, and how many it has found equal.
func checkSplit(t *testing.T, c *cluster.Cluster, copied, equal int, args ...string) {
	t.Helper()
	result, err := runImport(t, c, append(append([]string{"--split"}, args...), splitRules...)...)
	if err != nil || result.Copied != copied || result.Equal != equal {
		t.Fatalf("%q: %v, %+v", args, err, result)
	}
}

func TestImportSplitIntoKeys(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{
		Members: 1, Proxies: 1, State: api.StateManaged, ControlArgs: []string{"--keys", "path:/notes/{key}", "--slots", "256", "--plan-delay", "100ms"},
	})
	startNotes(t, c, "s1", t.TempDir())
	c.Settle()
	source := filepath.Join(t.TempDir(), "app.db")
	db := openSource(t, source)

	if output, err := steadTry(t, c, "import", "--split", source, "--by", "owner.name"); err == nil || !strings.Contains(output, "--copy note") {
		t.Errorf("a table without a rule: %v\n%s", err, output)
	}
	checkSplit(t, c, 2, 0, source, "--dry-run")
	checkSplit(t, c, 2, 0, source)
	if _, err := db.Exec("UPDATE note SET text = 'changed' WHERE text = 'second'"); err != nil {
		t.Fatal(err)
	}
	result, err := runImport(t, c, append([]string{"--split", source}, splitRules...)...)
	if err == nil || result.Equal != 1 || len(result.Failed) != 1 || result.Failed[0].Key != "42" || result.Failed[0].Reason != "exists" {
		t.Errorf("after a change: %v, %+v", err, result)
	}
	checkSplit(t, c, 1, 1, source, "--replace")
	for key, want := range map[string]string{"ann": "first\nthird\n", "42": "changed\n"} {
		if got := must(t, "GET", "http://"+c.ProxyAddrs[0]+"/notes/"+key, nil); string(got.body) != want {
			t.Errorf("%s has %q, want %q", key, got.body, want)
		}
	}
}

// TestImportSplitIntoGroups fills the directories of four groups, and splits their export again for three.
func TestImportSplitIntoGroups(t *testing.T) {
	t.Parallel()
	start := func(groups string) *cluster.Cluster {
		c := cluster.Start(t, cluster.Options{
			Members: 1, State: api.StateManaged, ControlArgs: []string{"--keys", "path:/notes/{key}", "--groups", groups, "--plan-delay", "100ms"},
		})
		c.RunNode(t, "n1", cluster.Binary(t), "sidecar", "--id", "n1", "--listen", cluster.FreeAddress(t), "--control", c.APIs[0],
			"--data-dir", t.TempDir(), "--per-key", "--health", "", "--", "python3", "-m", "http.server", "--bind", "127.0.0.1", "{port}")
		c.Settle()
		return c
	}
	export := func(c *cluster.Cluster, want int) (dir string, files []string) {
		dir = t.TempDir()
		stead(t, c, "export", "--directories", dir+"/{key}/")
		if files, _ = filepath.Glob(dir + "/*/app.db"); len(files) != want {
			t.Fatalf("the export has %q, want %d files", files, want)
		}
		return dir, files
	}
	four, three, source := start("4"), start("3"), filepath.Join(t.TempDir(), "app.db")
	openSource(t, source)
	checkSplit(t, four, 4, 0, source)
	checkSplit(t, four, 0, 4, source)
	_, files := export(four, 4)
	checkSplit(t, three, 3, 0, files...)

	dir, _ := export(three, 3)
	content, err := os.ReadFile(filepath.Join(dir, string(api.Groups(3).Of([]byte("ann"))), "app.db"))
	const journalModeAt, withLog = 18, 2
	if err != nil || !strings.Contains(string(content), "third") || content[journalModeAt] != withLog {
		t.Errorf("the group of ann lacks her note, or the journal mode of the source: %v", err)
	}
}
