//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
)

// TestLeaderDiskFull: the disk of the leader fills up. Another member takes over, nothing acknowledged is lost, the
// full member reports that it is not ready, and follows again once there is space.
func TestLeaderDiskFull(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{RealTimers: true, Members: 3, MemberDisk: "16m"})
	full := c.Leader()
	registered := map[api.NodeID]bool{}
	register := func(count int) {
		for range count {
			id := api.NodeID(fmt.Sprintf("n%d", len(registered)))
			ctx, cancel := context.WithTimeout(t.Context(), cluster.Timeout)
			_, err := c.Client.Register(ctx, api.Registration{
				ID: id, Address: fmt.Sprintf("127.0.0.1:%d", 2000+len(registered)), Lease: api.LeaseNone, Nonce: string(id),
			})
			cancel()
			if err != nil {
				t.Fatalf("register %s: %v", id, err)
			}
			registered[id] = true
		}
	}
	register(20)
	cluster.FillDisk(t, c.MemberDir(full))
	register(300)
	if leader := c.Leader(); leader == full {
		t.Error("the member with the full disk still leads")
	}
	ready := func(ctx context.Context, i int) int {
		got, _ := try(ctx, "GET", "http://"+c.APIs[i]+"/readyz", nil)
		return got.status
	}
	c.Await("the full member to report that it is not ready", func(ctx context.Context) bool {
		return ready(ctx, full) == http.StatusServiceUnavailable
	})
	cluster.FreeDisk(t, c.MemberDir(full))
	c.Await("the member to follow again", func(ctx context.Context) bool { return ready(ctx, full) == http.StatusOK })
	for i := range c.APIs {
		c.Await("every member to hold all that was acknowledged", func(ctx context.Context) bool {
			got, err := try(ctx, "GET", "http://"+c.APIs[i]+"/v1/nodes?consistency=stale", nil)
			var list api.NodeList
			return err == nil && json.Unmarshal(got.body, &list) == nil && len(list.Nodes) == len(registered)
		})
	}
}

// TestAllDisksFull: with no space on any member nothing is acknowledged, and no member needs a restart when there is
// space again.
func TestAllDisksFull(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := cluster.Start(t, cluster.Options{RealTimers: true, Members: 3, MemberDisk: "16m"})
	c.Static("before", "127.0.0.1:2001")
	for i := range c.Members {
		cluster.FillDisk(t, c.MemberDir(i))
	}
	var created atomic.Int32
	var asking sync.WaitGroup
	for i := range 200 { // the last pages of the log may have space for a few
		asking.Go(func() { // all at the same time, because each may wait for a leader
			body := fmt.Appendf(nil, `{"id":"n%d","address":"127.0.0.1:%d","lease":"none"}`, i, 3000+i)
			got, err := try(t.Context(), "POST", "http://"+c.APIs[i%3]+"/v1/nodes", body)
			switch {
			case err != nil:
				t.Error(err)
			case got.status == http.StatusCreated:
				created.Add(1)
			case got.status != http.StatusServiceUnavailable:
				t.Errorf("with a full disk: %d %s", got.status, got.body)
			}
		})
	}
	asking.Wait()
	acknowledged := int(created.Load())
	if acknowledged == 200 {
		t.Fatal("the disks were not full")
	}
	for i := range c.Members {
		cluster.FreeDisk(t, c.MemberDir(i))
	}
	c.Static("after", "127.0.0.1:2002")
	nodes, err := c.Client.Nodes(t.Context())
	if err != nil || len(nodes.Nodes) < acknowledged+2 {
		t.Fatalf("%d nodes, %v; %d were acknowledged", len(nodes.Nodes), err, acknowledged+2)
	}
}
