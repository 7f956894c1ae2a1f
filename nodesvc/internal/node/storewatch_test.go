package node

import (
	"testing"
	"time"
)

func TestOneSlowSumDoesNotDelayTheNext(t *testing.T) {
	var sizes sizeSchedule
	now, changed := time.Now(), func() uint64 { return 2 }
	f := func(took, pause time.Duration) {
		t.Helper()
		sizes.measured(now, took, 1)
		if now = now.Add(pause); sizes.isDue(now.Add(-time.Millisecond), changed) || !sizes.isDue(now, changed) {
			t.Errorf("after a sum of %v, the pause is not %v", took, pause)
		}
	}
	f(10*time.Millisecond, 5*time.Second)
	f(10*time.Millisecond, 6*time.Second)
	f(time.Second, 6*time.Second)
	f(time.Second, 105*time.Second)
	f(10*time.Millisecond, 6*time.Second)
}
