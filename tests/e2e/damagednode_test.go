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
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

// TestDamagedNode: a node whose files are damaged names the file and the way out, and is not restarted by its unit.
func TestDamagedNode(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, Nodes: 1, State: api.StateManaged, ControlArgs: planAtOnce})
	for i := range 100 {
		url := kvURL(c.ProxyAddrs[0], fmt.Appendf(nil, "key-%d", i))
		if got, err := try(t.Context(), http.MethodPut, url, bytes.Repeat([]byte{byte(i)}, 20_000)); err != nil || got.status != http.StatusCreated {
			t.Fatal(got, err)
		}
	}
	node, dir := c.Nodes[0], c.Dir("n1")
	node.Kill()
	node.Start() // it moves what it finds in the write-ahead log to other files
	c.Settle()
	c.Await("the node to serve", func(ctx context.Context) bool {
		got, err := try(ctx, http.MethodGet, kvURL(c.ProxyAddrs[0], []byte("key-1")), nil)
		return err == nil && got.status == http.StatusOK
	})
	node.Kill()
	f := func(pattern string) {
		t.Helper()
		files, _ := filepath.Glob(filepath.Join(dir, pattern))
		if len(files) == 0 {
			t.Fatalf("no file %s", pattern)
		}
		whole, err := os.ReadFile(files[0])
		if err == nil {
			err = os.WriteFile(files[0], whole[:len(whole)/2], 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		before := len(node.Output())
		node.Start()
		code := node.Ended()
		output := node.Output()[before:]
		if code != 78 || !strings.Contains(output, "the data directory is damaged") || !strings.Contains(output, "--replace") || strings.Contains(output, "panic") {
			t.Errorf("%s: exit code %d\n%s", pattern, code, output)
		}
		if err := os.WriteFile(files[0], whole, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	f("log/log/*.blob")
	if found := diagnose(t, c); !found.says("fail", "stores", "the data directory of node n1 is damaged") {
		t.Errorf("stead doctor: %+v", found)
	}
	f("kv/*.sst")
	f("store.json")
}
