//go:build e2e

package e2e

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/conformance"
	"github.com/stead-io/stead/tests/tier"
)

// literalPlusRelease is the last one in which every query rule leaves + as it is.
const literalPlusRelease = "f6cd4ee"

// TestQueryRulesKeepTheirKeys: an upgrade, a new level and a further rule change no key. Only the operator does, with --force.
func TestQueryRulesKeepTheirKeys(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	old := cluster.BinaryOf(t, literalPlusRelease)
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, Binary: old, ControlArgs: []string{"--keys", "query:room"}})
	c.Static("s1", echoService(t, "s1"))
	hasKey := func(query, want string) {
		t.Helper()
		c.Await(query+" to have the key "+want, func(ctx context.Context) bool {
			got, err := try(ctx, "GET", "http://"+c.ProxyAddrs[0]+"/?"+query, nil)
			return err == nil && got.status == http.StatusOK && echoed(t, conformance.Response{Body: got.body}).Key == want
		})
	}
	upgrade := func(process *cluster.Process) {
		process.StopOrKill()
		process.Upgrade(cluster.Binary(t))
		process.Start()
		c.Settle()
	}
	hasKey("room=a+b", "a%2Bb")

	upgrade(c.Members[0])
	stead(t, c, "cluster", "set", "keys=query:room,query:hall")
	hasKey("hall=a+b", "a%2Bb") // at the old proxy
	if output, err := steadTry(t, c, "cluster", "set", "--force", "keys=query:room+space"); err == nil || !strings.Contains(output, "needs level 17") {
		t.Errorf("the new spelling at level 16: %v %s", err, output)
	}

	upgrade(c.Proxies[0])
	stead(t, c, "cluster", "set", "level=17")
	stead(t, c, "cluster", "set", "keys=query:room,query:hall,query:yard")
	hasKey("yard=a+b", "a%20b")
	hasKey("room=a+b", "a%2Bb")
	stead(t, c, "cluster", "set", "--force", "keys=query:room+space")
	hasKey("room=a+b", "a%20b")

	args := append(c.ProxyArgs(0), "--listen", "127.0.0.1:0", "--admin-listen", "127.0.0.1:0", "--data-dir", t.TempDir())
	proxy := cluster.Run(t, "old", old, args...)
	if code := proxy.Ended(); code != 1 || !strings.Contains(proxy.Output(), "query:room+space") {
		t.Errorf("the old proxy ended with %d: %s", code, proxy.Output())
	}
}
