//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
)

// TestWarmPackages: services with the packages for Node.js and Python have the state in memory when their node takes over, again and again.
func TestWarmPackages(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, command := range [][]string{{"node", "warmwords.mjs"}, {"python3", "warmwords.py"}} {
		t.Run(command[0], func(t *testing.T) {
			t.Parallel()
			app, err := filepath.Abs(filepath.Join("testdata", command[1]))
			if err != nil {
				t.Fatal(err)
			}
			testTakeovers(t, command[0], app)
		})
	}
}

func testTakeovers(t *testing.T, command ...string) {
	c := cluster.Start(t, cluster.Options{
		Members: 1, Proxies: 1, State: api.StateManaged, Replicas: 2,
		ControlArgs: []string{"--keys", "path:/{key}", "--slots", "256", "--plan-delay", "100ms"},
	})
	processes := make(map[api.NodeID]*cluster.Process)
	for _, id := range []api.NodeID{"w1", "w2"} {
		processes[id] = startStatefulWith(t, c, string(id), []string{"--warm-replicas", "--health", "/memory"}, command...)
	}
	c.Settle()

	var words []string
	add := func() (applied int) {
		t.Helper()
		word := fmt.Sprint("word", len(words))
		words = append(words, word)
		status, body := sendTo(t, http.MethodPost, "http://"+c.ProxyAddrs[0]+"/acme", word)
		number, list, _ := strings.Cut(body, " ")
		if want := strings.Join(words, ","); status != http.StatusOK || list != want {
			t.Fatalf("%d %q, want the words %s", status, body, want)
		}
		_, _ = fmt.Sscan(number, &applied)
		return applied
	}
	for range 3 {
		c.Settle()
		for range 3 {
			add()
		}
		at, err := c.Client.Locate(t.Context(), []byte("acme"))
		if err != nil {
			t.Fatal(err)
		}
		var before int
		c.Await("the replica to have the last word", func(context.Context) bool {
			var last string
			_, body := sendTo(t, http.MethodGet, "http://"+at.Replicas[1].Address+"/memory", "")
			_, _ = fmt.Sscan(body, &before, &last)
			return last == words[len(words)-1]
		})
		primary := at.Replicas[0].ID
		processes[primary].Kill()
		awaitTakenOver(t, c, primary)
		if after := add(); after != before+1 {
			t.Errorf("after %s was killed, the service has applied %d records for one request: it has read the state again", primary, after-before)
		}
		processes[primary].Start()
	}
}
