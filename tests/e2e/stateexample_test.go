//go:build e2e

package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

// TestStateExample: the service in docs/services/memory.md, which uses plain HTTP, keeps its state when its node is killed.
func TestStateExample(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/services/memory.md")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(page), "```python\n")
	source, _, found := strings.Cut(rest, "```")
	if !found || !strings.Contains(source, `import os, `) || !strings.Contains(source, `("127.0.0.1", 8000)`) {
		t.Fatalf("the page has another example:\n%s", source)
	}
	source = strings.Replace("import sys, "+strings.TrimPrefix(source, "import "), "8000", "int(sys.argv[1])", 1)
	app := filepath.Join(t.TempDir(), "app.py")
	if err := os.WriteFile(app, []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	c := cluster.Start(t, cluster.Options{
		Members: 1, Proxies: 1, State: api.StateManaged, Replicas: 2,
		ControlArgs: []string{"--keys", "path:/{key}", "--slots", "256", "--plan-delay", "100ms"},
	})
	processes := make(map[api.NodeID]*cluster.Process)
	for _, id := range []api.NodeID{"a1", "a2"} {
		processes[id] = startStateful(t, c, string(id), "python3", app)
	}
	c.Settle()
	count := func(want int) {
		t.Helper()
		status, body := sendTo(t, http.MethodPost, "http://"+c.ProxyAddrs[0]+"/acme", "")
		if status != http.StatusOK || body != fmt.Sprintf("requests: %d\n", want) {
			t.Fatalf("%d %q, want request %d", status, body, want)
		}
	}
	count(1)
	count(2)
	at, err := c.Client.Locate(t.Context(), []byte("acme"))
	if err != nil {
		t.Fatal(err)
	}
	processes[at.Replicas[0].ID].Kill()
	awaitTakenOver(t, c, at.Replicas[0].ID)
	count(3)
}
