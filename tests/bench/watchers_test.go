//go:build bench

package bench

import (
	"context"
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

var (
	watcherCounts = []int{1000, 5000}
	watchersMax   = flag.Int("watchers", 5000, "maximum number of watchers")
	watchedForm   = flag.String("form", "", "measure only forms of the ring whose name contains this")
	ringNodes     = flag.Int("ring-nodes", 100, "number of nodes in the ring")
)

const (
	changes = 20
	// changeSpacing is longer than the window in which a member batches changes.
	changeSpacing = 150 * time.Millisecond
	arrivalsWait  = 20 * time.Second
)

// TestWatchers prints how long a change of the ring takes until every watcher has it completely: from the moment it is
// requested, and from the moment the response says that it is committed and planned.
//
// Each watcher has its own connection to one of three members, and polls again after every response. Each change of a weight moves
// about 1 % of the slots, and needs two commits in Raft: the change and its plan. Proxies use deltas. The goal for these is 100 ms
// from the request, at the 99th percentile of 1,000 watchers.
func TestWatchers(t *testing.T) {
	needDescriptors(t, 2*watcherCounts[len(watcherCounts)-1])
	c := cluster.Start(t, cluster.Options{RealTimers: true, Members: 3, ControlArgs: []string{"--plan-delay", "500ms"}})
	registerStatic(t, c, *ringNodes)
	var table figures
	table.add("watchers", "form", "bytes", "p50 from request", "p99 from request", "max", "p50 from response", "p99 from response", "members' CPU", "load's CPU")
	for _, count := range watcherCounts {
		for _, form := range forms {
			if count <= *watchersMax && strings.Contains(form.name, *watchedForm) {
				watched(t, c, count, form, &table)
			}
		}
	}
	table.print(fmt.Sprintf("A change of weight to all watchers of three members, ring of %d nodes, %d changes each; milliseconds, cores", *ringNodes, changes))
}

// registerStatic lists nodes that hold slots and send no beats.
func registerStatic(t *testing.T, c *cluster.Cluster, count int) {
	t.Helper()
	for i := range count {
		_, err := c.Client.Register(t.Context(), api.Registration{
			ID: api.NodeID(fmt.Sprintf("node-%05d", i)), Address: fmt.Sprintf("10.%d.%d.%d:7500", i>>16, i>>8&255, i&255),
			Lease: api.LeaseNone, OnDown: api.OnDownReset,
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	c.Await("a plan of all nodes", func(ctx context.Context) bool {
		state, err := c.Client.Cluster(ctx)
		if err != nil || state.Unassigned > 0 {
			return false
		}
		change, err := c.Client.Change(ctx, state.Change)
		return err == nil && change.Status == api.ChangeDone
	})
}

// watched runs one load: a number of watchers of one form, and changes of the ring.
func watched(t *testing.T, c *cluster.Cluster, count int, form form, table *figures) {
	t.Helper()
	before, err := c.Client.Cluster(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	watchers := startWatchers(t, c.APIs, count, form, before.Version)
	defer watchers.close()
	var asked, answered []time.Duration
	var use *usage
	for round := range changes + 1 {
		awaitPolls(t, watchers, int64(count*(round+1)))
		start := time.Now()
		changed := changeWeight(t, c)
		end := time.Now()
		arrivals := collect(t, watchers, count, changed.Version.Number)
		if round == 0 { // the first warms caches and connections up
			use = measureFrom(t, c.Members)
			continue
		}
		for _, at := range arrivals {
			asked, answered = append(asked, at.Sub(start)), append(answered, at.Sub(end))
		}
	}
	shares := use.shares(t)
	members := shares[0] + shares[1] + shares[2]
	table.add(count, form.name, watchers.data.Load()/int64(count*(changes+1)),
		milliseconds(quantile(asked, 0.5)), milliseconds(quantile(asked, 0.99)), milliseconds(quantile(asked, 1)),
		milliseconds(quantile(answered, 0.5)), milliseconds(quantile(answered, 0.99)),
		fmt.Sprintf("%.2f", members), fmt.Sprintf("%.2f", shares[3]))
}

// awaitPolls waits until the watchers have sent a number of polls, and then until the members have had time to park
// them.
func awaitPolls(t *testing.T, watchers *watcherGroup, count int64) {
	t.Helper()
	if !wait.Within(wait.Limit, func() bool { return watchers.polling.Load() >= count || t.Failed() }) || t.Failed() {
		t.Fatalf("only %d of %d polls were sent", watchers.polling.Load(), count)
	}
	time.Sleep(changeSpacing)
}

// changeWeight changes the ring by changing the weight of one node back and forth.
func changeWeight(t *testing.T, c *cluster.Cluster) api.ChangeResponse {
	t.Helper()
	node, err := c.Client.Node(t.Context(), "node-00000")
	if err != nil {
		t.Fatal(err)
	}
	weight := 3 - node.Weight
	changed, err := c.Client.PatchNode(t.Context(), "node-00000", api.NodePatch{Weight: &weight})
	if err != nil {
		t.Fatal(err)
	}
	return changed
}

// collect waits until every watcher has the version, and returns the times.
func collect(t *testing.T, watchers *watcherGroup, count int, version uint64) []time.Time {
	t.Helper()
	var at []time.Time
	timeout := time.After(arrivalsWait)
	for len(at) < count {
		select {
		case arrived := <-watchers.arrivals:
			if arrived.version == version {
				at = append(at, arrived.at)
			}
		case <-timeout:
			t.Fatalf("only %d of %d watchers have version %d", len(at), count, version)
		}
	}
	return at
}
