//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/tier"
)

// TestFrozenNode stops a node for 600 of every 800 ms. It stays up, and its requests succeed. Only the traffic shows what is wrong:
// `stead doctor`, `stead top` and the console name the node.
func TestFrozenNode(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := startWithRealTimers(t, 2, 3, 256)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	for i := range 6 {
		running.Go(func() {
			for n := i; ctx.Err() == nil; n++ {
				target := kvURL(c.ProxyAddrs[i%len(c.ProxyAddrs)], fmt.Append(nil, "k", n%100))
				_, _ = try(t.Context(), http.MethodPut, target, fmt.Append(nil, n)) // the test is about the traffic, not the responses
				pause(5 * time.Millisecond)
			}
		})
	}
	c.Await("requests in the traffic", func(ctx context.Context) bool {
		traffic, err := c.Client.Traffic(ctx, 10*time.Second)
		return err == nil && traffic.Rate > 0 && len(traffic.Nodes) == 3 && len(traffic.Proxies) == 2 && len(traffic.Keys) > 0
	})
	running.Go(func() {
		for ctx.Err() == nil {
			c.Nodes[0].Signal(syscall.SIGSTOP)
			pause(600 * time.Millisecond)
			c.Nodes[0].Signal(syscall.SIGCONT)
			pause(200 * time.Millisecond)
		}
	})
	took := c.Await("doctor to name the node", func(context.Context) bool { return diagnose(t, c).says("warn", "traffic", "node n1 is slow") })
	t.Logf("doctor names the node after %v", took.Round(time.Millisecond))
	c.Await("top to name the node", func(context.Context) bool {
		output, err := steadTry(t, c, "top", "--window", "1m", "--control", strings.Join(c.APIs, ","))
		return err == nil && strings.Contains(output, "\nNODE") && strings.Contains(output, "slow: ")
	})
	findInConsole(t, c, "n1")
}
