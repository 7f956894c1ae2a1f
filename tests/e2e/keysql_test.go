//go:build e2e

package e2e

import (
	"bufio"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

func startQueryCluster(t *testing.T) *cluster.Cluster {
	return cluster.Start(t, cluster.Options{
		Members: 1, Proxies: 1, State: api.StateManaged, Replicas: 2,
		ControlArgs: []string{"--keys", "path:/notes/{key}", "--slots", "256", "--plan-delay", "100ms"},
	})
}

func postQueriedNote(t *testing.T, c *cluster.Cluster, key, note string) {
	t.Helper()
	if got := must(t, "POST", "http://"+c.ProxyAddrs[0]+"/notes/"+url.PathEscape(key), []byte(note)); got.status != http.StatusOK {
		t.Fatalf("%d %s", got.status, got.body)
	}
}

// sqlChecks returns functions that run stead keys sql. The first compares its output, the second expects it to fail with a message.
func sqlChecks(t *testing.T, c *cluster.Cluster) (prints, fails func(want string, args ...string)) {
	prints = func(want string, args ...string) {
		t.Helper()
		if got := stead(t, c, append([]string{"keys", "sql"}, args...)...); got != want {
			t.Errorf("%q:\n got %q\nwant %q", args, got, want)
		}
	}
	fails = func(want string, args ...string) {
		t.Helper()
		if got, err := steadTry(t, c, append([]string{"keys", "sql"}, args...)...); err == nil || !strings.Contains(got, want) {
			t.Errorf("%q: %v\n got %q\nwant %q", args, err, got, want)
		}
	}
	return prints, fails
}

func TestKeysSQL(t *testing.T) {
	t.Parallel()
	const tenants = 60
	old, served := t.TempDir(), t.TempDir()
	databasesCommand(t, "make", old, fmt.Sprint(tenants), "1")
	c := startQueryCluster(t)
	nodes := []*cluster.Process{startNotes(t, c, "s1", served), startNotes(t, c, "s2", served), startNotes(t, c, "s3", served)}
	c.Settle()
	stead(t, c, "import", "--sqlite", old+"/{key}.db")
	postQueriedNote(t, c, "=a b", "=1+1\x1b[2J")
	postQueriedNote(t, c, "=z", "{}")
	prints, fails := sqlChecks(t, c)

	const statement = "SELECT text AS '@t', -1 AS n, NULL AS n FROM note"
	prints("@t             n   n\n\"=1+1\\x1b[2J\"  -1  NULL\n", "=a b", statement)
	prints("key,'@t,n,n\n'=a b,'=1+1\x1b[2J,-1,\n", "--all", "--prefix", "=a", "-o", "csv", statement)
	prints(`{"columns":["key","@t","n","n"],"rows":[`+"\n"+`["%3Da%20b","=1+1\u001b[2J",-1,null]`+"\n"+
		`],"keys":1,"without_database":0,"failures":[],"complete":true}`+"\n", "--all", "--prefix", "3d61", "--hex", "-o", "json", statement)
	prints("text\n", "tenant-1", "-o", "csv", "SELECT * FROM note WHERE 0")
	prints("n\n\"\"\n1\n", "tenant-1", "-o", "csv", "SELECT NULL AS n UNION ALL SELECT 1")
	fails("(key_unknown)", "nobody", "SELECT 1")
	fails("only statements that read", "--all", "DELETE FROM note")
	fails("takes longer than 100ms", "=z", "--timeout", "100ms", "WITH RECURSIVE c(n) AS (VALUES (1) UNION ALL SELECT n FROM c) SELECT max(n) FROM c")

	output, err := steadTry(t, c, "keys", "sql", "--all", "--prefix", "=", "-o", "json", "SELECT json(text) FROM note")
	var result struct {
		Rows     [][]string
		Failures []struct{ Key, Error string }
		Complete bool
	}
	if decodeErr := json.NewDecoder(strings.NewReader(output)).Decode(&result); decodeErr != nil || err == nil || result.Complete ||
		fmt.Sprint(result.Rows, result.Failures) != "[[%3Dz {}]] [{%3Da%20b malformed JSON}]" || !strings.Contains(output, "key =a b: malformed JSON") {
		t.Errorf("with a key that fails: %v, %v\n%s", err, decodeErr, output)
	}
	logs := nodes[0].Output() + nodes[1].Output() + nodes[2].Output()
	if !strings.Contains(logs, "an operator's query begins") || strings.Contains(logs, "FROM note") {
		t.Errorf("the nodes must log queries, without their text:\n%s", logs)
	}

	// The result is much larger than the buffers on its way, so the nodes are in the middle of it when one is killed.
	keys := keysOfQuery(t, c, "SELECT zeroblob(300000) FROM note", nodes[1].Kill)
	if len(keys) != tenants+2 || len(slices.Compact(keys)) != tenants+2 {
		t.Errorf("while a node was killed, there were %d keys: %q", len(keys), keys)
	}
}

// keysOfQuery runs a statement for all keys, and calls midway when the first row has come. It returns the keys of the rows, in order.
func keysOfQuery(t *testing.T, c *cluster.Cluster, statement string, midway func()) (keys []string) {
	command := exec.CommandContext(t.Context(), cluster.Binary(t), "keys", "sql", "--all", "-o", "csv", statement)
	var stderr strings.Builder
	command.Env, command.Stderr = append(os.Environ(), c.Environment()...), &stderr
	stdout, err := command.StdoutPipe()
	if err == nil {
		err = command.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	rows := csv.NewReader(bufio.NewReader(stdout))
	_, _ = rows.Read() // the header
	for row, err := rows.Read(); err == nil; row, err = rows.Read() {
		if keys = append(keys, row[0]); len(keys) == 1 {
			midway()
		}
	}
	if err := command.Wait(); err != nil {
		t.Errorf("%v\n%s", err, &stderr)
	}
	slices.Sort(keys)
	return keys
}

func TestKeysSQLPerKey(t *testing.T) {
	t.Parallel()
	c, old := startQueryCluster(t), t.TempDir()
	prints, fails := sqlChecks(t, c)
	addresses := []string{cluster.FreeAddress(t), cluster.FreeAddress(t)}
	for i, address := range addresses {
		id := fmt.Sprint("s", i+1)
		c.RunNode(t, id, cluster.Binary(t), "sidecar", "--id", id, "--listen", address, "--control", c.APIs[0], "--data-dir", t.TempDir(),
			"--per-key", "--health", "", "--", "python3", "../../examples/notes-python/app.py", "{port}", "{data}")
	}
	c.Settle()
	databasesCommand(t, "make", old+"/one/sub", "1", "200")
	databasesCommand(t, "make", old+"/two", "2", "1")
	databasesCommand(t, "make", old+"/none", "0", "0")
	if err := os.WriteFile(old+"/none/text.db", make([]byte, 4096), 0o600); err != nil {
		t.Fatal(err)
	}
	stead(t, c, "import", "--directories", old+"/{key}/")

	prints("integrity_check\nok\n", "one", "PRAGMA integrity_check")
	fails(`2 databases: "tenant-0.db", "tenant-1.db"`, "two", "SELECT 1")
	prints("count(*)\n1\n", "two", "--database", "tenant-1.db", "SELECT count(*) FROM note")
	fails(`no database "x", only "sub/tenant-0.db"`, "one", "--database", "x", "SELECT 1")
	fails("no SQLite database", "none", "SELECT 1")
	fails("left out 1 key without a database", "--all", "SELECT 1")
	for _, address := range addresses {
		if got := must(t, "GET", "http://"+address+"/.stead/keys", nil, api.HeaderActor, "ann"); strings.TrimSpace(string(got.body)) != `{"keys":[]}` {
			t.Errorf("queries have woken keys: %s", got.body)
		}
	}
	stead(t, c, "keys", "create", "live")
	for _, note := range []string{"first", "second"} {
		postQueriedNote(t, c, "live", note)
		prints("max(text)\n"+note+"\n", "live", "SELECT max(text) FROM note")
	}
}

func TestKeysSQLNeedsDatabases(t *testing.T) {
	t.Parallel()
	_, fails := sqlChecks(t, cluster.Start(t, cluster.Options{Members: 1, Nodes: 1, State: api.StateManaged, ControlArgs: []string{"--slots", "256"}}))
	fails("with --sqlite or --per-key; this one is kv (stead node)", "--all", "SELECT 1")
}
