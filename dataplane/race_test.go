//go:build race

package dataplane

// parallelMax is how many tests run at a time. With the race detector they compute more, but still mostly wait.
const parallelMax = "8"

// allocationsMax is how many allocations a request may need. The race detector makes sync.Pool drop some of its items.
const allocationsMax = 8
