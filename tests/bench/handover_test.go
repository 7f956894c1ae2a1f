//go:build bench && linux

package bench

import (
	"context"
	"flag"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

var (
	handoverBeside   = flag.String("handover-beside", "", "other builds of stead to measure, separated by commas")
	handoverRounds   = flag.Int("handover-rounds", 1, "rounds of each case; the table has their medians")
	handoverSlots    = flag.Int("handover-slots", 1024, "slots of the cluster")
	handoverRates    = flag.String("handover-rates", "0,1000", "requests per second, of each case")
	handoverReplicas = flag.String("handover-replicas", "1,2,3", "replicas, of each case")
	handoverMembers  = flag.Int("handover-members", 1, "members of the control plane")
)

const (
	handoverKeys   = 4000
	handoverWarmUp = 2 * time.Second
	stillMin       = 3 * time.Second  // for how long requests are measured without a change: as long as the change took,
	stillMax       = 20 * time.Second // within these limits
)

// TestHandover measures how long it takes until all slots are where they should be after a node joined, was drained, or was
// restarted, and what clients notice of it. The load continues for the same time without a change, to compare. There is no
// limit that could fail.
//
// At last a node is killed; that takes until some keys are read.
//
// With one replica, requests fail during the restart, because the node's slots have no other copy. TMPDIR=/dev/shm keeps the disk out
// of the figures.
func TestHandover(t *testing.T) {
	var table figures
	table.add("build", "replicas", "requests/s", "change", "slots", "seconds", "slots/s", "CPU ms/slot", "errors", "p99, moving", "still", "ratio")
	builds := []string{""}
	if *handoverBeside != "" {
		builds = append(builds, strings.Split(*handoverBeside, ",")...)
	}
	for _, replicas := range numbers(t, *handoverReplicas) {
		for _, rate := range numbers(t, *handoverRates) {
			for _, build := range builds {
				rounds := make(map[string][]ringChange)
				for range *handoverRounds {
					t.Run(fmt.Sprintf("R=%d,rate=%d,%s", replicas, rate, build), func(t *testing.T) {
						measureHandover(t, build, replicas, rate, rounds)
					})
				}
				for _, change := range []string{"join", "drain", "restart", "kill"} {
					addChange(&table, build, replicas, rate, change, rounds[change])
				}
			}
		}
	}
	table.print(fmt.Sprintf("Changes of the ring with %d slots and 3 nodes; medians of %d rounds", *handoverSlots, *handoverRounds))
}

// ringChange is what a change took, and the latencies of requests during it and for as long afterwards.
type ringChange struct {
	slots         int // that changed
	took          time.Duration
	cpu           float64    // seconds of CPU time that the change added
	moving, still *timedLoad // nil: there were no requests
}

func addChange(table *figures, build string, replicas, rate int, change string, rounds []ringChange) {
	if len(rounds) == 0 {
		return // it failed
	}
	of := func(value func(ringChange) float64) float64 {
		var values []float64
		for _, round := range rounds {
			values = append(values, value(round))
		}
		return quantile(values, 0.5)
	}
	name := "this one"
	if build != "" {
		name = filepath.Base(build)
	}
	slots, took := of(func(r ringChange) float64 { return float64(r.slots) }), of(func(r ringChange) float64 { return r.took.Seconds() })
	row := []any{name, replicas, rate, change, int(slots), fmt.Sprintf("%.1f", took), fmt.Sprintf("%.0f", slots/took),
		fmt.Sprintf("%.2f", 1000*of(func(r ringChange) float64 { return r.cpu })/slots)}
	if rate > 0 {
		moving := of(func(r ringChange) float64 { return quantile(r.moving.times, 0.99).Seconds() })
		still := of(func(r ringChange) float64 { return quantile(r.still.times, 0.99).Seconds() })
		errors := of(func(r ringChange) float64 { return float64(r.moving.failed) })
		row = append(row, int(errors), fmt.Sprintf("%.1f ms", 1000*moving), fmt.Sprintf("%.1f ms", 1000*still), fmt.Sprintf("%.2f", moving/still))
	}
	table.add(row...)
}

func measureHandover(t *testing.T, build string, replicas, rate int, rounds map[string][]ringChange) {
	c := cluster.Start(t, cluster.Options{RealTimers: true, Members: *handoverMembers, Proxies: 1, Nodes: 3, State: api.StateManaged, Replicas: replicas,
		Binary: build, ControlArgs: []string{"--slots", fmt.Sprint(*handoverSlots), "--plan-delay", "100ms"}})
	stores, all := []*kv{newKV(c.ProxyAddrs[0])}, values{count: handoverKeys}
	all.each(t, handoverKeys, func(i int) error { return stores[0].put(t.Context(), keyOf(i), []byte("first")) })
	requests := func(do func()) *timedLoad {
		if rate == 0 {
			do()
			return nil
		}
		load := startTimedLoad(t, stores, handoverKeys, rate)
		defer load.stop()
		do()
		return load
	}
	requests(func() { time.Sleep(handoverWarmUp) })

	measure := func(change string, nodes int, make func()) {
		var r ringChange
		work, began := startWork(t, c), time.Now()
		r.moving = requests(func() {
			make()
			awaitSettled(t, c.Client, nodes)
			r.took = time.Since(began)
		})
		moving := work.used(t)
		r.slots = changedSince(t, c.Client, work.epochs)
		still := startWork(t, c)
		r.still = requests(func() { time.Sleep(min(max(r.took, stillMin), stillMax)) })
		r.cpu = moving.beyond(still.used(t))
		rounds[change] = append(rounds[change], r)
		t.Logf("%s: %d slots in %v", change, r.slots, r.took.Round(time.Millisecond))
	}
	measure("join", 4, func() { c.AddNode() })
	measure("drain", 3, func() {
		if _, err := c.Client.Drain(t.Context(), "n1"); err != nil {
			t.Fatal(err)
		}
	})
	measure("restart", 3, func() {
		node := c.Nodes[1]
		node.Stop()
		node.Start(node.Args()...)
		c.Await("the node to be up", func(ctx context.Context) bool {
			cluster, err := c.Client.Cluster(ctx)
			return err == nil && cluster.Nodes.Up >= 3
		})
	})
	if replicas > 1 {
		var r ringChange
		epochs, began := startWork(t, c).epochs, time.Now()
		r.moving = requests(func() {
			c.Nodes[2].Kill()
			all.each(t, loaders, func(i int) error { _, err := stores[0].get(t.Context(), keyOf(i)); return err })
			r.took = time.Since(began)
		})
		r.slots, r.still = changedSince(t, c.Client, epochs), requests(func() { time.Sleep(r.took) })
		rounds["kill"] = append(rounds["kill"], r)
	}
}
