//go:build bench

package bench

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

var (
	beaters = flag.Int("beaters", 10_000, "simulated nodes")
	steady  = flag.Duration("steady", 20*time.Second, "duration of the steady phase")
)

const (
	registerWait  = 2 * time.Minute
	quietFor      = 6 * time.Second // longer than half a ttl, when silent nodes turn suspect
	vanishedShare = 0.3
	evictShare    = 0.25 // the governor's default
)

// TestTenThousandNodes registers the nodes, has each send a heartbeat once a second, and then stops 30 % of them at
// once. In the steady state nothing may be written to the log, unless the machine is too busy for the load. Of the
// stopped nodes the eviction governor may remove no more than its share.
//
// The nodes have a ttl of 10 s, and share 192 connections to three members. So two thirds of the beats reach a follower, which forwards
// them. The nodes are caches (on_down: reset), whose slots may go to others. On a machine that is too slow for the load, running nodes
// may miss beats; the benchmark prints the longest gap.
func TestTenThousandNodes(t *testing.T) {
	c := cluster.Start(t, cluster.Options{RealTimers: true, Members: 3, ControlArgs: []string{"--slots", "16384"}})
	var table figures
	table.add("phase", "seconds", "leader CPU", "follower CPU", "follower CPU", "load's CPU", "leader MiB", "requests/s")
	phase := func(name string, use *usage, requests int64) {
		elapsed := time.Since(use.start).Seconds()
		shares := use.shares(t)
		leader := c.Leader()
		row := []any{name, fmt.Sprintf("%.1f", elapsed), fmt.Sprintf("%.2f", shares[leader])}
		for i, share := range shares {
			if i != leader {
				row = append(row, fmt.Sprintf("%.2f", share))
			}
		}
		table.add(append(row, residentOf(t, c.Members[leader].PID()), fmt.Sprintf("%.0f", float64(requests)/elapsed))...)
	}

	use := measureFrom(t, c.Members)
	nodes := startNodes(t, c.APIs, *beaters)
	awaitRegistered(t, c, nodes)
	phase("register", use, nodes.registered.Load()+nodes.beats.Load())
	awaitQuiet(t, c)

	nodes.longest.Store(0)
	before, beats := show(t, c), nodes.beats.Load()
	use = measureFrom(t, c.Members)
	time.Sleep(*steady) // the load itself
	after := show(t, c)
	phase("steady", use, nodes.beats.Load()-beats)
	longest := time.Duration(nodes.longest.Load())
	writes := appliedBy(after) - appliedBy(before)
	fmt.Printf("\nSteady state: %d entries written to the log; the longest silence of a node was %v\n", writes, longest.Round(time.Millisecond))
	if writes != 0 && longest < beatTTL/2 {
		t.Errorf("%d entries were written to the log while nothing happened", writes)
	}

	slots := slotsOf(t, c)
	use, beats = measureFrom(t, c.Members), nodes.beats.Load()
	gone := nodes.silence(vanishedShare)
	awaitDown(t, c, gone)
	phase("vanish", use, nodes.beats.Load()-beats)
	awaitQuiet(t, c)
	table.print(fmt.Sprintf("%d nodes that beat once a second through three members (cores used; %d requests failed)", *beaters, nodes.refused.Load()))
	checkGovernor(t, c, slots, gone)
}

func show(t *testing.T, c *cluster.Cluster) api.Cluster {
	t.Helper()
	state, err := c.Client.Cluster(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return state
}

// appliedBy is the index of the last log entry that the leader applied.
func appliedBy(state api.Cluster) uint64 {
	for _, member := range state.Members {
		if member.Leader {
			return member.Applied
		}
	}
	return 0
}

func awaitRegistered(t *testing.T, c *cluster.Cluster, nodes *simulatedNodes) {
	t.Helper()
	deadline := time.Now().Add(registerWait)
	for nodes.registered.Load() < int64(*beaters) {
		if time.Now().After(deadline) {
			t.Fatalf("only %d nodes are registered", nodes.registered.Load())
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// awaitQuiet waits until all running nodes are up and nothing has been written for a while.
func awaitQuiet(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	since, last := time.Now(), uint64(0)
	isQuiet := func() bool {
		state := show(t, c)
		if applied := appliedBy(state); applied != last || state.Nodes.Suspect > 0 || state.Unassigned > 0 {
			last, since = applied, time.Now()
		}
		return time.Since(since) >= quietFor
	}
	if !wait.Within(registerWait, isQuiet) {
		t.Fatal("the cluster does not come to rest")
	}
}

func awaitDown(t *testing.T, c *cluster.Cluster, gone int) {
	t.Helper()
	deadline := time.Now().Add(registerWait)
	for {
		state := show(t, c)
		if state.Nodes.Down >= gone {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("only %d of %d nodes are down", state.Nodes.Down, gone)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// slotsOf counts the slots of every node.
func slotsOf(t *testing.T, c *cluster.Cluster) map[api.NodeID]int {
	t.Helper()
	list, err := c.Client.Nodes(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	slots := make(map[api.NodeID]int, len(list.Nodes))
	for _, node := range list.Nodes {
		slots[node.ID] = node.Slots
	}
	return slots
}

// checkGovernor counts the slots that the stopped nodes had and have, and checks that the governor kept its limit.
func checkGovernor(t *testing.T, c *cluster.Cluster, before map[api.NodeID]int, gone int) {
	t.Helper()
	list, err := c.Client.Nodes(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	given, keeping, replanned, held, lostWhileUp := 0, 0, 0, 0, 0
	for _, node := range list.Nodes {
		switch {
		case node.Status != api.NodeDown && node.Slots < before[node.ID]:
			lostWhileUp++
		case node.Status != api.NodeDown:
		case node.Slots > 0:
			keeping, held = keeping+1, held+node.Slots
		default:
			given, replanned = given+1, replanned+before[node.ID]
		}
	}
	alarms := len(show(t, c).Alarms)
	allowed := int(evictShare * float64(len(list.Nodes)))
	fmt.Printf("\nOf %d nodes %d vanished: %d lost their slots (%d replanned; the governor allows %d nodes), %d keep %d slots; %d alarms\n",
		len(list.Nodes), given+keeping, given, replanned, allowed, keeping, held, alarms)
	if given+keeping != gone || given > allowed || keeping != max(0, gone-allowed) || alarms != keeping {
		t.Error("the governor did not keep its limit")
	}
	if lostWhileUp > 0 {
		t.Errorf("%d running nodes lost slots", lostWhileUp)
	}
}
