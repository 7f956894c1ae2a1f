package dataplane

import "testing"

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
