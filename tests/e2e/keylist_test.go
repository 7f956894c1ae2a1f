//go:build e2e

package e2e

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// printedBy runs a command with -o json, and returns what it prints on stdout, and its exit code.
func printedBy[Result any](t *testing.T, c *cluster.Cluster, args ...string) (result Result, code int) {
	t.Helper()
	output, err := steadTry(t, c, append(args, "-o", "json")...)
	if exit, hasFailed := errors.AsType[*exec.ExitError](err); hasFailed {
		code = exit.ExitCode()
	}
	if err := json.NewDecoder(strings.NewReader(output)).Decode(&result); err != nil {
		t.Fatalf("stead %v: %v\n%s", args, err, output)
	}
	return result, code
}

func wantRefusal(t *testing.T, c *cluster.Cluster, text string, args ...string) {
	t.Helper()
	if output, err := steadTry(t, c, args...); err == nil || !strings.Contains(output, text) {
		t.Errorf("stead %v: %v, want an error with %q:\n%s", args, err, text, output)
	}
}

// pageThroughKeys returns the keys of all pages in their order, and whether no slot was missing.
func pageThroughKeys(t *testing.T, c *cluster.Cluster, order api.KeyOrder) (keys []string, isWhole bool) {
	t.Helper()
	for query := (client.KeyQuery{Order: order, Limit: 37}); ; {
		page, err := c.Client.Keys(t.Context(), query)
		if err != nil {
			t.Fatal(err)
		}
		for _, key := range page.Keys {
			keys = append(keys, key.Key)
		}
		if query.After = page.Next; page.Next == "" || len(page.Missing) > 0 {
			return keys, len(page.Missing) == 0
		}
	}
}

func checkReadersSeeNoKeys(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	reader, err := client.New(client.Config{Members: c.APIs, Security: c.Security(transport.RoleReader, "bob")})
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	_, listErr := reader.Keys(t.Context(), client.KeyQuery{})
	_, showErr := reader.Key(t.Context(), []byte("acme"))
	_, logErr := reader.KeyLog(t.Context(), []byte("acme"), "", 0)
	for _, err := range []error{listErr, showErr, logErr} {
		if api.CodeOf(err) != api.CodeForbidden {
			t.Errorf("a reader gets %v", err)
		}
	}
}

// Each key is listed once while slots move. If a node is gone with its slots, the list says so.
func TestKeysAreListedOnce(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, Nodes: 3, TLS: true, State: api.StateManaged, ControlArgs: []string{"--slots", "256"}})
	var want []string
	for i := range 200 {
		key := fmt.Appendf(nil, "\x1b<%d>\xff", i)
		wait.For(t, "a write", func() bool {
			return must(t, http.MethodPut, kvURL(c.ProxyAddrs[0], key), make([]byte, i+1)).status < 300
		})
		want = slices.Insert(want, 0, api.EncodeKey(key))
	}
	wait.For(t, "the keys by size", func() bool {
		got, _ := pageThroughKeys(t, c, api.KeysByBytes)
		return slices.Equal(got, want)
	})
	if output := stead(t, c, "keys", "--limit", "1", "--hex", "--prefix", "1b3c35"); !strings.Contains(output, "--hex 1b3c35393eff ") {
		t.Errorf("the largest key with the prefix is missing in %q", output)
	}
	checkReadersSeeNoKeys(t, c)
	wantRefusal(t, c, "belongs to no key", "keys", "logs", "acme")
	wantRefusal(t, c, "no databases or directories", "export", "acme")

	if _, err := c.Client.Drain(t.Context(), "n3"); err != nil {
		t.Fatal(err)
	}
	slices.Sort(want)
	c.Await("the drain", func(ctx context.Context) bool {
		got, isWhole := pageThroughKeys(t, c, api.KeysBySlot)
		if slices.Sort(got); isWhole && !slices.Equal(got, want) {
			t.Fatalf("got %d keys, want %d: %q", len(got), len(want), got)
		}
		page, err := c.Client.Keys(t.Context(), client.KeyQuery{Limit: api.KeyPageMax})
		if err != nil || len(page.Missing) == 0 && page.Total.Keys != int64(len(want)) {
			t.Fatalf("the total is %+v: %v", page.Total, err)
		}
		return isWhole && len(page.Missing) == 0 && !slices.ContainsFunc(page.Keys, func(key api.KeySummary) bool { return key.Node == "n3" })
	})

	before, _ := printedBy[api.KeyPage](t, c, "keys")
	c.Nodes[0].Kill()
	after, code := printedBy[api.KeyPage](t, c, "keys")
	if code != 1 || len(after.Keys) == 0 || !slices.IsSortedFunc(after.Keys, func(a, b api.KeySummary) int { return cmp.Compare(b.Bytes, a.Bytes) }) {
		t.Fatalf("exit code %d with %+v", code, after)
	}
	for _, key := range before.Keys {
		isListed := slices.ContainsFunc(after.Keys, func(listed api.KeySummary) bool { return listed.Key == key.Key })
		if isListed == slices.ContainsFunc(after.Missing, func(m api.MissingSlots) bool { return slices.Contains(m.Slots, key.Slot) }) {
			t.Errorf("%+v is listed: %t; missing are %v", key, isListed, after.Missing)
		}
	}
}

// A key's database is shown and exported, and the time of its last write survives a fail-over.
func TestKeyWithDatabaseIsShown(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{
		Members: 1, Proxies: 1, State: api.StateManaged, Replicas: 2, ControlArgs: []string{"--keys", "path:/notes/{key}", "--slots", "256", "--plan-delay", "100ms"},
	})
	dir, begun := t.TempDir(), time.Now().Truncate(time.Millisecond)
	nodes := map[api.NodeID]*cluster.Process{"n1": startNotes(t, c, "n1", dir), "n2": startNotes(t, c, "n2", dir)}
	c.Settle()
	for _, key := range []string{"globex", "acme"} {
		wait.For(t, "a write", func() bool {
			return must(t, http.MethodPost, "http://"+c.ProxyAddrs[0]+"/notes/"+key, []byte("milk")).status == 200
		})
	}
	shown, _ := printedBy[api.KeyDetail](t, c, "keys", "show", "acme")
	if shown.Written.Before(begun) || shown.Requests == 0 || len(shown.Replicas) != 2 || !shown.Replicas[0].Primary ||
		!slices.Equal(shown.Files, []api.KeyFile{{Name: filepath.Join(dir, string(shown.Node), "acme.db"), Kind: "database", Bytes: shown.Bytes}}) {
		t.Errorf("got %+v", shown)
	}
	wantRefusal(t, c, "key_unknown", "keys", "show", "initech")

	out := t.TempDir()
	wantRefusal(t, c, `key "initech"`, "export", "acme", "initech", "--sqlite", out+"/{key}.db")
	stead(t, c, "export", "acme", "--sqlite", out+"/plain.db")
	if files, _ := filepath.Glob(out + "/*"); !slices.Equal(files, []string{out + "/acme.db", out + "/plain.db"}) {
		t.Errorf("exported %v", files)
	}

	nodes[shown.Node].Kill()
	wait.NoError(t, func() error {
		after, err := c.Client.Key(t.Context(), []byte("acme"))
		if err == nil && (after.Node == shown.Node || after.Written.Before(begun) || after.Written.After(shown.Written)) {
			t.Fatalf("written at %v on %s, and now at %v on %s", shown.Written, shown.Node, after.Written, after.Node)
		}
		return err
	})
}

// The output of a key's program outlasts the program, and ends with the key.
func TestKeyWithProgramIsShown(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, State: api.StateManaged, ControlArgs: []string{"--slots", "256", "--plan-delay", "100ms"}})
	c.RunNode(t, "n1", cluster.Binary(t), "sidecar", "--id", "n1", "--listen", cluster.FreeAddress(t), "--control", c.APIs[0], "--data-dir", t.TempDir(),
		"--per-key", "--idle", "10m", "--", "sh", "-c",
		`printf 'hello \033[2J\n'; echo milk > {data}/note; exec python3 -m http.server --bind 127.0.0.1 --directory {data} {port}`)
	c.Settle()
	stead(t, c, "keys", "create", "acme")
	if shown, _ := printedBy[api.KeyDetail](t, c, "keys", "show", "acme"); shown.Process == nil || shown.Process.Awake || shown.Written.IsZero() {
		t.Fatalf("a new key is %+v", shown)
	}
	wait.For(t, "a response", func() bool {
		return must(t, http.MethodGet, "http://"+c.ProxyAddrs[0]+"/note", nil, "X-Shard-Key", "acme").status == 200
	})
	shown, _ := printedBy[api.KeyDetail](t, c, "keys", "show", "acme")
	if !shown.Process.Awake || shown.Process.MemoryBytes == 0 || !slices.Equal(shown.Files, []api.KeyFile{{Name: "note", Kind: "file", Bytes: 5}}) {
		t.Fatalf("got %+v with %+v", shown, shown.Process)
	}
	if program, err := os.FindProcess(shown.Process.PID); err != nil || program.Kill() != nil {
		t.Fatalf("cannot kill the program: %v", err)
	}
	wait.For(t, "the crash", func() bool {
		shown, err := c.Client.Key(t.Context(), []byte("acme"))
		return err == nil && !shown.Process.Awake && shown.Process.Crashes == 1
	})
	if output := stead(t, c, "keys", "logs", "acme"); !strings.Contains(output, `hello \x1b[2J`) {
		t.Errorf("the output is %q", output)
	}

	out := t.TempDir()
	export := exec.Command(cluster.Binary(t), "export", "acme")
	export.Dir, export.Env = out, append(os.Environ(), c.Environment()...)
	output, err := export.CombinedOutput()
	if note, _ := os.ReadFile(filepath.Join(out, "acme", "note")); err != nil || string(note) != "milk\n" {
		t.Errorf("exported %q: %v\n%s", note, err, output)
	}

	stead(t, c, "keys", "delete", "acme", "--yes")
	wantRefusal(t, c, "key_unknown", "keys", "logs", "acme")
}
