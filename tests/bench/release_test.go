//go:build bench && linux

package bench

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

var (
	releaseCommit = flag.String("release-commit", cluster.LastRelease, "the commit beside which TestBesideRelease measures")
	releaseRounds = flag.Int("release-rounds", 7, "rounds of TestBesideRelease; each starts a cluster of each build")
)

const (
	releaseKeys    = 64
	releaseWrites  = 10_000
	releaseWarmUp  = 3 * time.Second // before a cluster counts as idle
	releaseIdleFor = 5 * time.Second
	releaseTurns   = 3 // of requests, in each round
)

// releaseFigures has one build's figure of each round.
type releaseFigures struct {
	failovers       []float64 // seconds
	idle            []float64 // percent of a core
	alone, together []float64 // writes a second, of one client and of many
	requests        []float64 // microseconds of the proxy's CPU
}

// TestBesideRelease measures, in turns with a release, what every cluster pays: the time of a failover, the CPU time of the idle cluster,
// and the proxy's CPU time for a request.
//
// A cluster has three members, two proxies, and three nodes of the key-value store: once with three replicas, and once with each build's
// defaults. A failover lasts from the kill of a node until 64 keys have been written. The requests are those of TestProxies.
func TestBesideRelease(t *testing.T) {
	builds := []string{cluster.BinaryOf(t, *releaseCommit), cluster.Binary(t)}
	equal, usual := make([]releaseFigures, len(builds)), make([]releaseFigures, len(builds))
	for round := range *releaseRounds {
		for turn := range builds {
			i := (turn + round) % len(builds)
			t.Run(fmt.Sprintf("round %d, build %d", round+1, i+1), func(t *testing.T) { equal[i].measureCluster(t, builds[i], false) })
			t.Run(fmt.Sprintf("round %d, build %d, defaults", round+1, i+1), func(t *testing.T) { usual[i].measureCluster(t, builds[i], true) })
		}
	}
	measureRequests(t, builds, equal)
	printBesideRelease("three replicas", equal[0], equal[1])
	printBesideRelease("each build's defaults", usual[0], usual[1])
}

func printBesideRelease(settings string, was, is releaseFigures) {
	var table figures
	table.add("", *releaseCommit, "its range", "this build", "its range", "ratio")
	row := func(name string, before, now []float64) {
		if len(now) > 0 {
			table.add(name, fmt.Sprintf("%.2f", median(before)), rangeOf(before), fmt.Sprintf("%.2f", median(now)), rangeOf(now),
				fmt.Sprintf("%.2f", medianRatio(now, before)))
		}
	}
	row("failover after a kill, s", was.failovers, is.failovers)
	row("idle cluster, % of a core", was.idle, is.idle)
	row("writes/s, 1 client", was.alone, is.alone)
	row(fmt.Sprintf("writes/s, %d clients", loaders), was.together, is.together)
	row("proxy, CPU µs/request", was.requests, is.requests)
	table.print(fmt.Sprintf("Beside %s with %s, medians of %d rounds", *releaseCommit, settings, *releaseRounds))
}

// measureCluster starts a cluster, lets it idle, writes, and kills a node.
func (f *releaseFigures) measureCluster(t *testing.T, build string, hasDefaults bool) {
	c := cluster.Start(t, cluster.Options{
		RealTimers: true, Members: 3, Proxies: 2, Nodes: 3, State: api.StateManaged, Replicas: 3, DefaultReplicas: hasDefaults, Binary: build,
	})
	store, all := newKV(c.ProxyAddrs[0]), values{count: releaseKeys}
	write := func(i int) error { return store.put(t.Context(), keyOf(i), []byte("value")) }
	all.each(t, releaseKeys, write)
	time.Sleep(releaseWarmUp)

	pids := pidsOf(slices.Concat(c.Members, c.Proxies, c.Nodes))
	usedBefore, began := cpuNanoseconds(pids), time.Now()
	time.Sleep(releaseIdleFor)
	used := cpuNanoseconds(pids) - usedBefore
	f.idle = append(f.idle, 100*used.Seconds()/time.Since(began).Seconds())

	began = time.Now()
	for i := range releaseWrites / 10 {
		if err := write(i); err != nil {
			t.Fatal(err)
		}
	}
	f.alone = append(f.alone, releaseWrites/10/time.Since(began).Seconds())
	began = time.Now()
	all.each(t, releaseWrites, write)
	f.together = append(f.together, releaseWrites/time.Since(began).Seconds())

	began = time.Now()
	c.Nodes[2].Kill()
	all.each(t, releaseKeys, func(i int) error {
		err := write(i)
		if err != nil && strings.Contains(err.Error(), string(api.CodeOwnerFailed)) { // the proxy had not noticed the kill yet
			return write(i)
		}
		return err
	})
	f.failovers = append(f.failovers, time.Since(began).Seconds())
}

// measureRequests sends requests through a proxy of each build, in turns.
func measureRequests(t *testing.T, builds []string, measured []releaseFigures) {
	at := startBackends(t, backendCount)
	proxies := make([]running, len(builds))
	for i, build := range builds {
		proxies[i].name = build
		proxies[i].process, proxies[i].address, _ = startStead(t, build, at.plain)
		awaitResponses(t, build, proxies[i].address)
	}
	for i, costs := range measureInTurns(t, proxies, releaseTurns**releaseRounds) {
		measured[i].requests = costs
	}
}

// measureInTurns returns, for each proxy and round, the microseconds of CPU time for a request.
func measureInTurns(t *testing.T, proxies []running, rounds int) [][]float64 {
	costs := make([][]float64, len(proxies))
	for round := range rounds {
		for turn := range proxies {
			i := (turn + round) % len(proxies)
			load := runLoad(t, headline.spec(proxies[i]))
			if load.Errors > 0 {
				t.Errorf("%s: %d requests have failed", proxies[i].name, load.Errors)
			}
			costs[i] = append(costs[i], load.cpuEach())
		}
	}
	return costs
}

func rangeOf(values []float64) string {
	return fmt.Sprintf("%.2f to %.2f", slices.Min(values), slices.Max(values))
}
