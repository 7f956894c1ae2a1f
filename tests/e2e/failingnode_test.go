//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/browser"
	"github.com/stead-io/stead/tests/tier"
)

// TestFailingNodeIsNamed: one node responds with 500 at once. The other one works, and takes much longer for that.
func TestFailingNodeIsNamed(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1})
	for id, handler := range map[string]http.HandlerFunc{
		"broken":  func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) },
		"healthy": func(http.ResponseWriter, *http.Request) { time.Sleep(20 * time.Millisecond) },
	} {
		node := httptest.NewServer(handler)
		t.Cleanup(node.Close)
		c.Static(id, node.Listener.Addr().String())
	}
	c.Settle()
	load := func() {
		for i := range 80 {
			response, err := http.Get(kvURL(c.ProxyAddrs[0], fmt.Append(nil, i)))
			if err != nil {
				t.Fatal(err)
			}
			_ = response.Body.Close()
		}
	}
	names := func(want string, wantCode int, args ...string) {
		t.Helper()
		var command *cluster.Process
		c.Await(want, func(context.Context) bool {
			load()
			command = cluster.Run(t, args[0], cluster.Binary(t), append(args, "--control", c.APIs[0])...)
			return command.Ended() == wantCode && strings.Contains(command.Output(), want)
		})
		if strings.Contains(command.Output(), "slow:") {
			t.Errorf("a healthy node is called slow:\n%s", command.Output())
		}
	}
	page := browser.Open(t, "http://"+c.APIs[0]+"/")
	names("node broken has responded with errors", 2, "doctor")
	names("failing: 100 % of its responses", 0, "top")
	page.Await("Node broken has responded with errors", "✕failing")
	page.Click("broken")
	page.Await("Node broken", "Drain …", "has responded with errors")
}
