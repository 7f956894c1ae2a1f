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
)

// hungWaitMax is how long a request may wait for a node that hangs: the ttl of the node, the time in which its replicas take
// over, and some more for a busy machine. Without its replicas, requests would wait for the proxy's deadline of 10 s.
const hungWaitMax = 5 * time.Second

// TestHungNode stops a node with SIGSTOP under load. Reads, and writes with an Idempotency-Key, must all succeed at the
// replicas that take over, and soon. Other writes may fail, but must not wait longer.
func TestHungNode(t *testing.T) {
	t.Parallel()
	c := startWithRealTimers(t, 2, 3, 256)
	c.AddProxy("--mux=off")
	c.AwaitProxy(len(c.Proxies) - 1)
	kinds := []string{"reads", "writes with a key", "writes without a key"}
	keys := keysOf(t, c, "n1", 4*len(kinds)*len(c.Proxies))
	for _, key := range keys {
		store(t, c, key, []byte("first"))
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var clients sync.WaitGroup
	results := make([]hungResults, len(kinds))
	for i, key := range keys {
		kind, target := i%len(kinds), kvURL(c.ProxyAddrs[i/len(kinds)%len(c.Proxies)], key)
		clients.Go(func() {
			value := []byte("first")
			for n := 0; ctx.Err() == nil; n++ {
				began := time.Now()
				var got resp
				var err error
				switch kind {
				case 0:
					got, err = try(t.Context(), http.MethodGet, target, nil)
				case 1:
					value = fmt.Append(nil, n)
					got, err = try(t.Context(), http.MethodPut, target, value, api.HeaderIdempotencyKey, fmt.Sprint(i, "-", n))
				default:
					got, err = try(t.Context(), http.MethodPut, target, fmt.Append(nil, n))
				}
				results[kind].add(time.Since(began), got, err)
				pause(10 * time.Millisecond)
			}
			if got := must(t, http.MethodGet, target, nil); kind < 2 && string(got.body) != string(value) {
				t.Errorf("%s is %s, the last acknowledged value is %s", key, got.body, value)
			}
		})
	}
	pause(time.Second)
	c.Nodes[0].Pause()
	c.Await("other primaries", func(ctx context.Context) bool {
		ring, err := c.Client.Ring(ctx)
		if err != nil {
			return false
		}
		for _, key := range keys {
			if _, _, node, held := ring.Locate(key); !held || node.ID == "n1" {
				return false
			}
		}
		return true
	})
	pause(2 * hungWaitMax)
	stop()
	clients.Wait()
	for i, kind := range kinds {
		result := &results[i]
		t.Logf("%s: %d requests, %d failed, the longest took %v", kind, result.requests, len(result.failed), result.longest)
		if result.longest > hungWaitMax {
			t.Errorf("%s waited for up to %v", kind, result.longest)
		}
		if i < 2 && len(result.failed) > 0 {
			t.Errorf("%d %s failed, the first with %s", len(result.failed), kind, result.failed[0])
		}
	}
}

// hungResults are the results of the requests of one kind.
type hungResults struct {
	mu       sync.Mutex
	requests int
	longest  time.Duration
	failed   []string
}

func (r *hungResults) add(took time.Duration, got resp, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.requests++
	r.longest = max(r.longest, took)
	if err != nil || got.status/100 != 2 {
		r.failed = append(r.failed, fmt.Sprintf("%d %s (%v) after %v", got.status, got.body, err, took))
	}
}
