//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// TestCrashedNode: kill -9 of one of three nodes under load. Every slot takes reads and writes again long before the node's ttl
// has passed: those of which it was the primary, and those of which it was a follower. When the node is back, it gets its slots
// again.
func TestCrashedNode(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, ttl := range []time.Duration{cluster.Timeout, api.TTLDefault} {
		t.Run(fmt.Sprint("ttl ", ttl), func(t *testing.T) {
			const slots = 256
			c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, Nodes: 3, State: api.StateManaged, Replicas: 2,
				ControlArgs: []string{"--slots", fmt.Sprint(slots), "--plan-delay", "100ms"}, NodeArgs: []string{"--ttl", ttl.String()}})
			keys, load := keysOf(t, c, "", slots), make([][]byte, killedKeys)
			for i := range load {
				load[i] = fmt.Append(nil, "load-", i)
			}
			_, end := startKeyClients(t, c, load)
			pause(time.Second)
			killed := killReplicated(t, c)
			awaitWritten(t, c, keys)
			took := time.Since(killed)
			logTime(t, "node killed to every slot written again", took)
			if ttl > api.TTLDefault && took > ttl/2 {
				t.Errorf("that took %v, almost the ttl", took)
			}
			end()
			c.Nodes[0].Start()
			c.Settle()
		})
	}
}

// killReplicated kills the first node at a moment at which it is the only one in sync for no slot. On a slow machine, others may
// have left in-sync sets: then it starts the node again, and repeats that.
func killReplicated(t *testing.T, c *cluster.Cluster) (killed time.Time) {
	t.Helper()
	for {
		c.Settle()
		c.Nodes[0].Kill()
		killed = time.Now()
		feed, err := c.Client.Slots(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if !slices.ContainsFunc(feed.Slots, func(slot api.SlotConfig) bool { return len(slot.ISR) == 1 && slot.ISR[0].Node == "n1" }) {
			return killed
		}
		c.Nodes[0].Start()
	}
}

// awaitWritten writes the keys, all at the same time, until every write has succeeded.
func awaitWritten(t *testing.T, c *cluster.Cluster, keys [][]byte) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), cluster.Timeout)
	defer cancel()
	var all sync.WaitGroup
	for i, key := range keys {
		all.Go(func() {
			target, once := kvURL(c.ProxyAddrs[i%len(c.ProxyAddrs)], key), fmt.Sprint("write-", i)
			err := wait.Poll(ctx, func() error {
				got, err := try(ctx, http.MethodPut, target, []byte("again"), api.HeaderIdempotencyKey, once)
				if err == nil && got.status/100 != 2 {
					return fmt.Errorf("%d %s", got.status, got.body)
				}
				return err
			})
			if err != nil {
				t.Errorf("%s was not written: %v", key, err)
			}
		})
	}
	all.Wait()
}
