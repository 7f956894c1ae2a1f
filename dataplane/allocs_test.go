package dataplane

import (
	"slices"
	"testing"
	"time"
)

// TestRequestsAllocateNothing checks that requests on the hot path reuse all buffers and state. Beats and other tasks
// allocate much less than once per request.
func TestRequestsAllocateNothing(t *testing.T) {
	for _, c := range hotPathCases() {
		t.Run(c.name, func(t *testing.T) {
			path := c.open(t)
			const requests = 2000 // the race detector drops items of pools at random, and the mean of 300 varies by more than 1
			before := path.muxed()
			if allocations := testing.AllocsPerRun(requests, path.send); allocations > allocationsMax {
				t.Errorf("%v allocations per request", allocations)
			}
			if muxed := path.muxed() - before; path.proxy.first.transports.Mux != nil && muxed < requests {
				t.Errorf("%d of %d requests were sent over stead-mux", muxed, requests)
			}
		})
	}
}

// BenchmarkRequest measures a request and its response through the proxy, over one connection on each side. `make
// bench-request` runs it.
func BenchmarkRequest(b *testing.B) {
	for _, c := range hotPathCases() {
		b.Run(c.name, func(b *testing.B) {
			path := c.open(b)
			b.ReportAllocs()
			for b.Loop() {
				path.send()
			}
		})
	}
}

// BenchmarkSessionBesideKey reports the median time of a request with a session, divided by that of one with a key. The two take turns, so that
// other work on the machine slows both. `make bench-session-cost` runs it.
func BenchmarkSessionBesideKey(b *testing.B) {
	for _, pair := range sessionCases() {
		b.Run(pair.bySession.name, func(b *testing.B) {
			paths := [...]*hotPath{pair.bySession.open(b), pair.byKey.open(b)}
			var times [len(paths)][]time.Duration
			for b.Loop() {
				for i, path := range paths {
					began := time.Now()
					path.send()
					times[i] = append(times[i], time.Since(began))
				}
			}
			median := func(i int) float64 { return float64(slices.Sorted(slices.Values(times[i]))[len(times[i])/2]) }
			b.ReportMetric(median(0)/median(1), "session/key")
			b.ReportMetric(median(1), "ns/key")
			b.ReportMetric(testing.AllocsPerRun(1000, paths[0].send), "allocs/session")
		})
	}
}
