//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
)

// probeInterval is how long a client waits before it repeats a request that failed.
const probeInterval = 250 * time.Millisecond

// awaitServedAgain reads one key of every slot of a dead node until all reads succeed, one request at a time for each
// slot, and returns how long that took.
func awaitServedAgain(t *testing.T, c *cluster.Cluster, keys [][]byte) time.Duration {
	began := time.Now()
	ctx, cancel := context.WithTimeout(t.Context(), cluster.Timeout)
	defer cancel()
	var all sync.WaitGroup
	for i, key := range keys {
		all.Go(func() {
			pause(probeInterval * time.Duration(i) / time.Duration(len(keys)))
			for ctx.Err() == nil {
				got, err := try(ctx, http.MethodGet, kvURL(c.ProxyAddrs[i%len(c.ProxyAddrs)], key), nil)
				if err == nil && (got.status == http.StatusOK || got.status == http.StatusNotFound) {
					return
				}
				pause(probeInterval)
			}
			t.Errorf("%s was not served again", key)
		})
	}
	all.Wait()
	return time.Since(began)
}

// takeover kills a node, if told so with the leader of the control plane, and returns how long it took until all its
// slots were served again. Then it restarts what it killed.
func takeover(t *testing.T, c *cluster.Cluster, victim int, leaderToo bool) time.Duration {
	t.Helper()
	id := api.NodeID(fmt.Sprintf("n%d", victim+1))
	node, err := c.Client.Node(t.Context(), id)
	if err != nil {
		t.Fatal(err)
	}
	keys := keysOf(t, c, id, node.Slots)
	killed := []*cluster.Process{c.Nodes[victim]}
	if leaderToo {
		killed = append(killed, c.Members[c.Leader()])
	}
	for _, process := range killed {
		process.Kill()
	}
	took := awaitServedAgain(t, c, keys)
	for _, process := range killed {
		process.Start()
	}
	c.Settle()
	return took
}

// TestTakeover: kill -9 of a node with two replicas of 1,024 slots, first alone, then with the leader of the control
// plane. Every slot that it served is served again by another node.
func TestTakeover(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := startWithRealTimers(t, 2, 3, 1024)
	logTime(t, "node killed to every slot served again", takeover(t, c, 0, false))
	logTime(t, "node and leader killed to every slot served again", takeover(t, c, 1, true))
}
