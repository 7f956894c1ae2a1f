//go:build e2e && linux

package e2e

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/nameserver"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/conformance"
	"github.com/stead-io/stead/tests/internal/hosts"
	"github.com/stead-io/stead/tests/tier"
)

// Names of nodes and members. The name server stops answering queries for lostName, after the proxy has asked for it.
const (
	goodName   = "good.test"
	lostName   = "lost.test"
	memberName = "member.test" // it never answers queries for this one
)

// lookupTime is how long the system's resolver tries to look up a name that the name server ignores.
const lookupTime = 10 * time.Second

// TestConformanceNames: a name that cannot be looked up delays no request to other nodes. Requests to its node take the way through a proxy,
// which still knows the address. Later, names that were known stay known.
func TestConformanceNames(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	cluster.Binary(t) // the isolated run uses it, too
	if !hosts.IsolateTest(t) {
		return
	}
	if err := hosts.IP("", "link set lo up"); err != nil {
		t.Skip(err)
	}
	hosts.UseNameServer(t)
	names := nameserver.StartOn(t, 53)
	names.Set(goodName, "127.0.0.1")
	names.Set(lostName, "127.0.0.1")
	names.Ignore(memberName)
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1})
	for node, host := range map[string]string{"s1": "127.0.0.1", "s2": goodName, "s3": lostName} {
		c.Static(node, strings.Replace(echoService(t, node), "127.0.0.1", host, 1))
	}
	c.Await("a rebalance", func(ctx context.Context) bool {
		_, err := c.Client.Rebalance(ctx)
		return err == nil
	})
	c.Settle()
	keys := make(map[api.NodeID]string)
	for _, node := range []api.NodeID{"s1", "s2", "s3"} {
		keys[node] = "http://svc/kv/" + string(keysOf(t, c, node, 1)[0])
		if got := must(t, http.MethodGet, strings.Replace(keys[node], "svc", c.ProxyAddrs[0], 1), nil); got.status != http.StatusOK {
			t.Fatalf("%s through the proxy: %d %s", node, got.status, got.body)
		}
	}
	names.Ignore(lostName)
	members := append([]string{memberName + ":7400"}, c.APIs...)
	clients := conformance.StartAll(t, func(conformance.Program) conformance.Config {
		return conformance.Config{Members: members, Proxies: c.ProxyAddrs}
	})
	expect := func(t *testing.T, client *conformance.Client, node api.NodeID, query string, timeout time.Duration) {
		t.Helper()
		request := get(keys[node] + query)
		request.Timeout = timeout.Seconds()
		got, err := client.Send(request)
		if err != nil || got.Status != http.StatusOK || echoed(t, got).Node != string(node) {
			t.Errorf("%s: %v %s", node, err, describe(got))
		}
	}
	var all sync.WaitGroup
	for _, client := range clients {
		all.Go(func() {
			t.Run(client.Name, func(t *testing.T) {
				var sending sync.WaitGroup
				for range 8 { // more than Node.js looks up names at a time
					sending.Go(func() { expect(t, client, "s3", "", cluster.Timeout) })
				}
				time.Sleep(100 * time.Millisecond)
				expect(t, client, "s1", "", lookupTime/2)
				expect(t, client, "s2", "", cluster.Timeout)
				sending.Wait()
			})
		})
	}
	all.Wait()
	names.Silence()
	for _, client := range clients {
		t.Run("silent name server/"+client.Name, func(t *testing.T) {
			const together = 16 // they need new connections
			var sending sync.WaitGroup
			for range together {
				sending.Go(func() { expect(t, client, "s2", "?together=16", cluster.Timeout) })
			}
			sending.Wait()
		})
	}
}
