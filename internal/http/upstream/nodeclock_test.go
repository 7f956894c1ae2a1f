package upstream

import (
	"strconv"
	"testing"
	"time"
)

// TestNodeClock checks that a slow response is enough for an estimate, which is never too early, and that later responses
// improve it.
func TestNodeClock(t *testing.T) {
	const started = 1 << 50 // the node's clock when the process started
	var clock NodeClock
	f := func(what string, sent, read time.Duration, want time.Duration) {
		t.Helper()
		clock.Learn(strconv.AppendInt(nil, started+read.Milliseconds(), 10), processStart.Add(sent))
		if got := clock.At(processStart) - started; got != uint64(want.Milliseconds()) {
			t.Errorf("%s: the estimate is %d ms late, want %v", what, got, want)
		}
	}
	now := time.Since(processStart).Truncate(time.Millisecond) // times before and after the start round in opposite directions
	f("a node that was slow to read its clock", now-time.Minute, now-58*time.Second, 2*time.Second)
	f("a later request", now-time.Second, now-900*time.Millisecond, 100*time.Millisecond)
	f("a response that says nothing new", now-time.Minute, now, 100*time.Millisecond)
}
