package planner

import (
	"testing"
	"time"
)

// TestNodesThatMissLastCopiesAreReplacedEarlier: the shorter time applies only to nodes whose slots have one copy left, and
// only if another node can copy them.
func TestNodesThatMissLastCopiesAreReplacedEarlier(t *testing.T) {
	times := ReplaceTimes{Any: 10 * time.Minute, LastCopy: time.Minute}
	f := func(replicas, nodes, down int, after time.Duration, want int) {
		t.Helper()
		w := newManaged(t, replicas, nodes)
		for i := range down {
			w.down("n" + string(rune('1'+i)))
		}
		w.now = w.now.Add(after)
		if outs := NodesToReplace(w.state, times, w.now, nodes); len(outs) != want {
			t.Errorf("%d of %d nodes down for %v with %d replicas: got %+v, want %d", down, nodes, after, replicas, outs, want)
		}
	}
	f(2, 4, 1, 59*time.Second, 0)
	f(2, 4, 1, time.Minute, 1)
	f(3, 5, 1, 9*time.Minute, 0) // two copies are left
	f(3, 5, 1, 10*time.Minute, 1)
	f(3, 5, 2, time.Minute, 2)
	f(2, 2, 1, time.Minute, 0) // no other node can copy the slots
	f(1, 3, 1, time.Minute, 0)
	times.LastCopy = 0
	f(2, 4, 1, 9*time.Minute, 0)
}
