//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/cluster"
)

// TestAcknowledgedWritesSurvive: nodes are killed with -9, paused and restarted while clients write. At the end every
// acknowledged write can be read through each proxy.
func TestAcknowledgedWritesSurvive(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{RealTimers: true, Members: 3, Proxies: 2, Nodes: 3})
	ctx, stop := context.WithCancel(t.Context())
	var mu sync.Mutex
	var acknowledged [][]byte
	var writers sync.WaitGroup
	for writer := range 8 {
		writers.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				key := fmt.Appendf(nil, "w%d-%d", writer, i)
				got, err := try(t.Context(), "PUT", kvURL(c.ProxyAddrs[i%2], key), key)
				if err == nil && got.status == http.StatusCreated {
					mu.Lock()
					acknowledged = append(acknowledged, key)
					mu.Unlock()
				}
			}
		})
	}
	for round := range 4 {
		node := c.Nodes[round%3]
		pause(300 * time.Millisecond)
		if round%2 == 0 {
			node.Kill()
			pause(300 * time.Millisecond)
			node.Start()
		} else {
			node.Signal(syscall.SIGSTOP)
			pause(2500 * time.Millisecond)
			node.Signal(syscall.SIGCONT)
		}
	}
	pause(300 * time.Millisecond)
	stop()
	writers.Wait()
	c.Settle()
	t.Logf("%d writes were acknowledged", len(acknowledged))
	if len(acknowledged) < 100 {
		t.Error("too few writes for a meaningful test")
	}
	for i, key := range acknowledged {
		if got := must(t, "GET", kvURL(c.ProxyAddrs[i%2], key), nil); got.status != http.StatusOK || string(got.body) != string(key) {
			t.Fatalf("%s was acknowledged and is %d %s", key, got.status, got.body)
		}
	}
}

// pause lets a fault or a load last for a while.
func pause(while time.Duration) { time.Sleep(while) }
