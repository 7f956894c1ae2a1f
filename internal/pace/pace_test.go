package pace

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// TestForEach: ten items take a second each.
func TestForEach(t *testing.T) {
	f := func(limit int, timeout time.Duration, wantCalls int32, wantTime time.Duration) {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			var calls atomic.Int32
			begun := time.Now()
			ForEach(ctx, limit, make([]int, 10), func(int) {
				calls.Add(1)
				_ = Sleep(ctx, time.Second)
			})
			if took := time.Since(begun); calls.Load() != wantCalls || took != wantTime {
				t.Errorf("%d at a time for %s: %d calls in %s", limit, timeout, calls.Load(), took)
			}
		})
	}
	f(0, time.Hour, 10, 10*time.Second)
	f(4, time.Hour, 10, 3*time.Second)
	f(4, 1500*time.Millisecond, 8, 1500*time.Millisecond)
}
