//go:build bench && linux

package bench

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"
)

var cacheRounds = flag.Int("cache-rounds", 1, "how often TestCaches runs each side")

const (
	// coldRequests is the number of requests that show the load and the hits.
	coldRequests = 100_000
	// rolledRequests is the number of those that show the hits after all caches have restarted with their disks.
	rolledRequests = 10_000
	// cacheOutage is how long a killed cache stays down: longer than any side takes to notice.
	cacheOutage = 5 * time.Second
	// placedKeys is the number of keys whose node is compared after a return.
	placedKeys = 2000
)

// cacheResult is what one side has done in one round, by the titles of cacheRows.
type cacheResult map[string]float64

const (
	rowKill     = "failed GETs at a kill"
	rowRestarts = "at three restarts"
	rowDeaths   = "at two deaths"
	rowNoQuorum = "at a death without a quorum"
	rowMoved    = "keys on another node after a return, of 2,000"
	rowBusiest  = "busiest node / mean"
	rowHits     = "hit ratio, %"
	rowRolled   = "after a rolling restart, %"
	rowCPU      = "CPU for a request, µs"
)

// cacheRows say how the figures of several rounds are shown: the worst one, or the median.
var cacheRows = []struct {
	title, format string
	quantile      float64
}{
	{rowKill, "%.0f", 1}, {rowRestarts, "%.0f", 1}, {rowDeaths, "%.0f", 1}, {rowNoQuorum, "%.0f", 1}, {rowMoved, "%.0f", 1},
	{rowBusiest, "%.2f", 1}, {rowHits, "%.1f", 0.5}, {rowRolled, "%.1f", 0.5}, {rowCPU, "%.0f", 0.5},
}

// TestCaches runs unchanged nginx caches behind Stead and behind HAProxy, in turns. Each side gets empty caches, and the same requests.
// A GET has failed if it gets no head of a response, or another status than 200.
func TestCaches(t *testing.T) {
	for _, caches := range []int{5, 16} {
		results := make(map[string][]cacheResult)
		for range *cacheRounds {
			for _, side := range cacheSides {
				t.Run(fmt.Sprint(caches, " ", side.name), func(t *testing.T) {
					results[side.name] = append(results[side.name], measureCaches(t, side, caches))
				})
			}
		}
		printCaches(caches, results)
	}
}

func measureCaches(t *testing.T, side cacheSide, count int) cacheResult {
	caches := startNginxCaches(t, count)
	front := side.start(t, caches)
	clients := newCacheClients(t, front.address)
	awaitAll := func() {
		front.awaitCaches()
		clients.awaitNodes(count)
	}
	awaitAll()

	cpuBefore := cpuOf(t, front.proxy.PID())
	cold := clients.send(coldRequests)
	if cold.failed > 0 {
		t.Fatalf("%d requests have failed without a fault: %v", cold.failed, cold.lastError)
	}
	result := cacheResult{
		rowBusiest: float64(slices.Max(slices.Collect(maps.Values(cold.served)))*count) / coldRequests,
		rowHits:    100 * float64(cold.hits) / coldRequests,
		rowCPU:     float64((cpuOf(t, front.proxy.PID()) - cpuBefore).Microseconds()) / coldRequests,
	}

	for third := range slices.Chunk(caches, (count+2)/3) {
		killForAWhile(third)
		awaitAll()
	}
	result[rowRolled] = 100 * float64(clients.send(rolledRequests).hits) / rolledRequests

	placed := clients.locate(placedKeys)
	during := func(row string, fault func()) {
		seen := clients.sendDuring(func() {
			time.Sleep(time.Second)
			fault()
			awaitAll()
		})
		if seen.failed > 0 {
			t.Logf("%s: %d of %d have failed, the last one with %v", row, seen.failed, seen.sent, seen.lastError)
		}
		result[row], result[rowMoved] = float64(seen.failed), max(result[rowMoved], differences(placed, clients.locate(placedKeys)))
	}
	during(rowKill, func() { killForAWhile(caches[:1]) })
	during(rowRestarts, func() {
		for _, cache := range caches[:3] {
			cache.Stop()
			cache.Start()
			time.Sleep(time.Second)
		}
	})
	during(rowDeaths, func() { killForAWhile(caches[3:5]) })
	if front.withoutQuorum != nil {
		during(rowNoQuorum, func() { front.withoutQuorum(func() { killForAWhile(caches[:1]) }) })
	}
	return result
}

func killForAWhile(caches []nginxCache) {
	for _, cache := range caches {
		cache.Kill()
	}
	time.Sleep(cacheOutage)
	for _, cache := range caches {
		cache.Start()
	}
}

func differences(before, after []string) (count float64) {
	for i := range before {
		if before[i] != after[i] {
			count++
		}
	}
	return count
}

func printCaches(caches int, results map[string][]cacheResult) {
	figure := func(side, row string, q float64) (float64, bool) {
		var values []float64
		for _, result := range results[side] {
			if value, isMeasured := result[row]; isMeasured {
				values = append(values, value)
			}
		}
		return quantile(values, q), len(values) > 0
	}
	var table figures
	titles := []any{""}
	for _, side := range cacheSides {
		titles = append(titles, side.name)
	}
	table.add(titles...)
	for _, row := range cacheRows {
		cells := []any{row.title}
		for _, side := range cacheSides {
			cell := "-"
			if value, isMeasured := figure(side.name, row.title, row.quantile); isMeasured {
				cell = fmt.Sprintf(row.format, value)
			}
			cells = append(cells, cell)
		}
		table.add(cells...)
	}
	table.print(fmt.Sprintf("%d caches, %d rounds", caches, *cacheRounds))
	ratio := func(row string) float64 {
		ours, _ := figure(sideCache, row, 0.5)
		theirs, _ := figure(sideHAProxy, row, 0.5)
		return ours / theirs
	}
	lastLine += fmt.Sprintf("%d caches, %s / %s: busiest node %.2f, hits %.3f, CPU %.2f\n", caches, sideCache, sideHAProxy, ratio(rowBusiest), ratio(rowHits), ratio(rowCPU))
}
