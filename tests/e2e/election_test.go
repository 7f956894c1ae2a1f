//go:build e2e

package e2e

import (
	"fmt"
	"net/http"
	"sync"
	"syscall"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
)

// TestLeaderStallsUnderRequests: the leader stops, and the other members serve reads and writes before it resumes. Every
// member responds in the end, whichever leads by then.
func TestLeaderStallsUnderRequests(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{RealTimers: true, Members: 3})
	c.Static("n1", cluster.FreeAddress(t))
	for round := range 2 {
		c.AwaitMembers()
		leader := c.Leader()
		c.Members[leader].Pause()
		var followers, stopped sync.WaitGroup
		for i, member := range c.APIs {
			requests := &followers
			if i == leader {
				requests = &stopped
			}
			requests.Go(func() {
				url := "http://" + member + "/v1/nodes"
				if got, err := try(t.Context(), "GET", url, nil); err != nil || got.status != http.StatusOK {
					t.Errorf("round %d: a read of c%d: %d %s, %v", round, i+1, got.status, got.body, err)
				}
				key := fmt.Sprintf("weigh-%d-%d", round, i)
				got, err := try(t.Context(), "PATCH", url+"/n1", fmt.Appendf(nil, `{"weight": %d}`, 2+i), "Idempotency-Key", key)
				if err != nil || got.status != http.StatusOK {
					t.Errorf("round %d: a write to c%d: %d %s, %v", round, i+1, got.status, got.body, err)
				}
			})
		}
		followers.Wait()
		c.Members[leader].Signal(syscall.SIGCONT)
		stopped.Wait()
	}
}
