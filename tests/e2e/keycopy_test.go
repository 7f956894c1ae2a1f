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
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// steadRefuses runs a command that must fail with a text.
func steadRefuses(t *testing.T, c *cluster.Cluster, text string, args ...string) string {
	t.Helper()
	output, err := steadTry(t, c, args...)
	if err == nil || !strings.Contains(output, text) {
		t.Errorf("stead %v: %v, want %q in\n%s", args, err, text, output)
	}
	return output
}

// TestCopyAndDeleteKeys uses the commands on the key-value store, with certificates.
func TestCopyAndDeleteKeys(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{
		Members: 1, Proxies: 1, Nodes: 2, State: api.StateManaged, Replicas: 2, TLS: true, ControlArgs: []string{"--slots", "256"},
	})
	c.Settle()
	get := func(key string) resp { return must(t, http.MethodGet, kvURL(c.ProxyAddrs[0], []byte(key)), nil) }
	must(t, http.MethodPut, kvURL(c.ProxyAddrs[0], []byte("acme")), []byte("first"))
	schedule(t, c, "acme", "later", `{"path": "/kv/acme", "in": 3600}`)
	schedule(t, c, "only-alarm", "later", `{"path": "/kv/only-alarm", "in": 3600}`)

	stead(t, c, "keys", "copy", "acme", "a b")
	if got := get("a b"); string(got.body) != "first" || got.header.Get("ETag") == get("acme").header.Get("ETag") {
		t.Errorf("the copy: %+v", got)
	}
	must(t, http.MethodPut, kvURL(c.ProxyAddrs[0], []byte("acme")), []byte("second"))
	steadRefuses(t, c, "add --replace", "keys", "copy", "acme", "a b")
	steadRefuses(t, c, "key_unknown", "keys", "copy", "absent", "a b", "--replace")
	steadRefuses(t, c, "to itself", "keys", "copy", "acme", "acme", "--replace")
	replace := []string{"keys", "copy", "acme", "a b", "--replace", "--idempotency-key", "once"}
	first := stead(t, c, replace...)
	if got := get("a b"); string(got.body) != "second" {
		t.Errorf("the replaced copy: %s", got.body)
	}
	must(t, http.MethodPut, kvURL(c.ProxyAddrs[0], []byte("a b")), []byte("later"))
	if again := stead(t, c, replace...); again != first || string(get("a b").body) != "later" {
		t.Errorf("the repeated command has printed %q, and left %q", again, get("a b").body)
	}
	checkRacingCopies(t, c)
	stead(t, c, "keys", "limit", "race", "--bytes", "1")
	c.Await("the limit to refuse a copy", func(ctx context.Context) bool { // if a node has not heard of the limit, the copy succeeds
		_, err := c.Client.CopyKey(ctx, api.KeyCopy{From: "acme", To: "race", Replace: true}, nil)
		return api.CodeOf(err) == api.CodeKeyFull
	})

	steadRefuses(t, c, "--yes", "keys", "delete", "acme")
	file := filepath.Join(t.TempDir(), "keys.txt")
	for _, misread := range []string{"acme,2030-01-31", `"acme"`, "acme;", "m\xfcller"} {
		if err := os.WriteFile(file, []byte("race\n"+misread), 0o600); err != nil {
			t.Fatal(err)
		}
		steadRefuses(t, c, "line 2 ", "keys", "delete", "--file", file, "--erase", "--yes")
	}
	if err := os.WriteFile(file, []byte("\ufeffacme\r\n\r\nabsent\r\nacme\r\nrace\r\nonly-alarm"), 0o600); err != nil {
		t.Fatal(err)
	}
	output := steadRefuses(t, c, "key absent: ", "keys", "delete", "--file", file, "--yes")
	if strings.Count(output, "deleted  ") != 3 || get("acme").status != http.StatusNotFound || get("a b").status != http.StatusOK ||
		listAlarms(t, c).Counts != (api.AlarmCounts{}) {
		t.Errorf("after the deletion: %s%+v", output, listAlarms(t, c))
	}
	if limits := stead(t, c, "keys", "limit", "race", "-o", "json"); strings.Contains(limits, `"bytes"`) {
		t.Errorf("a deleted key has limits: %s", limits)
	}
	if history := stead(t, c, "ring", "history", "-o", "json"); !strings.Contains(history, "keys copy --replace acme a%20b") {
		t.Errorf("the history: %s", history)
	}
	checkReadersChangeNoKeys(t, c)
}

func checkRacingCopies(t *testing.T, c *cluster.Cluster) {
	var (
		racing sync.WaitGroup
		won    atomic.Int64
	)
	for range 6 {
		racing.Go(func() {
			if _, err := c.Client.CopyKey(t.Context(), api.KeyCopy{From: "acme", To: "race"}, nil); err == nil {
				won.Add(1)
			} else if api.CodeOf(err) != api.CodePrecondition {
				t.Error(err)
			}
		})
	}
	if racing.Wait(); won.Load() != 1 {
		t.Errorf("%d copies have won", won.Load())
	}
}

func checkReadersChangeNoKeys(t *testing.T, c *cluster.Cluster) {
	reader, err := client.New(client.Config{Members: c.APIs, Security: c.Security(transport.RoleReader, "rita")})
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	_, errCopy := reader.CopyKey(t.Context(), api.KeyCopy{From: "race", To: "other"}, nil)
	_, errDelete := reader.DeleteKey(t.Context(), api.KeyDelete{Key: "race"}, nil)
	if api.CodeOf(errCopy) != api.CodeForbidden || api.CodeOf(errDelete) != api.CodeForbidden {
		t.Errorf("a reader: %v; %v", errCopy, errDelete)
	}
	files := c.Files(transport.RoleReader, "rita")
	history := stead(t, c, "ring", "history", "-o", "json", "--tls-cert", files.Cert, "--tls-key", files.Key)
	if strings.Contains(history, "acme") || !strings.Contains(history, "keys copy --replace") {
		t.Errorf("a reader's history: %s", history)
	}
}

// TestCopiesSurviveFaults copies and deletes keys of several records while a node is killed, slots move and the leader is killed. No
// other client writes, so every call must succeed.
func TestCopiesSurviveFaults(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := cluster.Start(t, cluster.Options{
		Members: 3, Proxies: 1, Nodes: 3, State: api.StateManaged, Replicas: 2, ControlArgs: []string{"--slots", "256"},
	})
	c.Settle()
	value := randomKey(t, 600<<10)
	for name := range 3 {
		if got := must(t, http.MethodPut, kvURL(c.ProxyAddrs[0], keyNumber(name)), value, "X-Shard-Key", "template"); got.status != http.StatusCreated {
			t.Fatalf("%d %s", got.status, got.body)
		}
	}
	var (
		copying sync.WaitGroup
		rounds  atomic.Int64
	)
	running, stop := context.WithCancel(t.Context())
	defer copying.Wait()
	defer stop()
	for worker := range 3 {
		copying.Go(func() {
			for i := 0; running.Err() == nil; i++ {
				if err := copyAndDelete(t.Context(), c, fmt.Sprint("copy-", worker, "-", i), value); err != nil {
					t.Error(err)
				}
				rounds.Add(1)
			}
		})
	}
	for _, fault := range []func(){
		func() { c.Nodes[0].Kill() },
		func() { c.Nodes[0].Start(); c.Settle() },
		func() { stead(t, c, "nodes", "drain", "n2") },
		func() { c.Members[c.Leader()].Kill() },
	} {
		fault()
		began := time.Now()
		until := rounds.Load() + 9
		wait.For(t, "more copies", func() bool { return rounds.Load() >= until })
		logTime(t, "nine copies after a fault", time.Since(began))
	}
}

func copyAndDelete(ctx context.Context, c *cluster.Cluster, key string, value []byte) error {
	expect := func(status int) error {
		for name := range 3 {
			var got resp
			limited, cancel := context.WithTimeout(ctx, wait.Limit)
			err := wait.Poll(limited, func() (err error) {
				if got, err = try(limited, http.MethodGet, kvURL(c.ProxyAddrs[0], keyNumber(name)), nil, "X-Shard-Key", key); got.status >= 500 {
					return fmt.Errorf("%s", got.body)
				}
				return err
			})
			if cancel(); err != nil || got.status != status || status == http.StatusOK && !bytes.Equal(got.body, value) {
				return fmt.Errorf("entry %d of %s: status %d, want %d: %v", name, key, got.status, status, err)
			}
		}
		return nil
	}
	if _, err := c.Client.CopyKey(ctx, api.KeyCopy{From: "template", To: key}, nil); err != nil {
		return err
	}
	if err := expect(http.StatusOK); err != nil {
		return err
	}
	if _, err := c.Client.DeleteKey(ctx, api.KeyDelete{Key: key}, nil); err != nil {
		return err
	}
	return expect(http.StatusNotFound)
}
