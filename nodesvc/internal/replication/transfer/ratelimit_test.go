package transfer

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// Several senders together send at the limiter's rate.
func TestRateLimiterIsShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := NewRateLimiter(1000)
		start := time.Now()
		var senders sync.WaitGroup
		for range 4 {
			senders.Go(func() {
				for range 50 {
					if err := limiter.Wait(t.Context(), 50); err != nil {
						t.Error(err)
					}
				}
			})
		}
		senders.Wait()
		if took := time.Since(start); took < 9900*time.Millisecond || took > 10*time.Second {
			t.Errorf("10,000 bytes at 1,000 a second took %v", took)
		}
	})
}

// After a long pause only burst can be sent at once.
func TestRateLimiterBurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := NewRateLimiter(1000)
		time.Sleep(time.Hour)
		if delay := limiter.Reserve(1000); delay != time.Second-burst {
			t.Errorf("after an hour without bytes 1,000 bytes wait for %v", delay)
		}
	})
}

// Wait returns when its context ends, also without a limit.
func TestRateLimiterContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := NewRateLimiter(1).Wait(ctx, 1000); !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
		if err := NewRateLimiter(0).Wait(ctx, 1000); !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
		if err := NewRateLimiter(0).Wait(t.Context(), 1<<40); err != nil {
			t.Error(err)
		}
	})
}

// During copies the rate is halved when latency doubles, and recovers afterwards. A latency that stays becomes the usual one.
func TestAdjustRate(t *testing.T) {
	limiter := NewRateLimiter(RateOutDefault)
	run := func(times int, p99 time.Duration, want uint64) {
		t.Helper()
		for range times {
			limiter.AdjustRate(p99, true)
		}
		if got := uint64(limiter.rate); got != want {
			t.Errorf("after %d calls with %v the rate is %d, want %d", times, p99, got, want)
		}
	}
	run(10, 3*time.Millisecond, RateOutDefault)
	run(1, 5*time.Millisecond, RateOutDefault)
	run(1, 7*time.Millisecond, RateOutDefault/2)
	run(1, 7*time.Millisecond, RateOutDefault/4)
	run(9, 20*time.Millisecond, RateOutDefault/rateShareMin)
	run(1, 3*time.Millisecond, RateOutDefault/rateShareMin+RateOutDefault/recoverySteps)
	run(recoverySteps, 0, RateOutDefault)
	run(1, time.Millisecond, RateOutDefault)
	run(1, noticeable, RateOutDefault/2)
	run(1, noticeable-1, RateOutDefault/2+RateOutDefault/recoverySteps)
	run(200, 10*time.Millisecond, RateOutDefault) // it is the usual latency by now
}

// Two copies run at a time, three more wait in the order of their calls, and a further one is refused.
func TestSemaphore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		semaphore := NewSemaphore(2, 3)
		var order []int
		acquire := func(i int, ctx context.Context) func() {
			release, err := semaphore.Acquire(ctx)
			if err != nil {
				t.Error(err)
			}
			order = append(order, i)
			return release
		}
		first, second := acquire(1, t.Context()), acquire(2, t.Context())
		var waiting sync.WaitGroup
		for i := range 2 {
			waiting.Go(func() { acquire(3+i, t.Context())() })
			synctest.Wait()
		}
		ctx, cancel := context.WithCancel(t.Context())
		waiting.Go(func() {
			if _, err := semaphore.Acquire(ctx); !errors.Is(err, context.Canceled) {
				t.Errorf("cancelled: %v", err)
			}
		})
		synctest.Wait()
		if _, err := semaphore.Acquire(t.Context()); !errors.Is(err, ErrTooManyWaiting) {
			t.Errorf("a sixth copy: %v", err)
		}
		cancel()
		synctest.Wait()
		first()
		waiting.Wait()
		second()
		if len(order) != 4 || order[2] != 3 || order[3] != 4 {
			t.Errorf("the copies ran in the order %v", order)
		}
	})
}

// Requests that become slower while nothing is copied do not reduce the rate.
func TestAdjustRateWithoutCopies(t *testing.T) {
	limiter := NewRateLimiter(RateOutDefault)
	f := func(p99 time.Duration, copying bool, want uint64) {
		t.Helper()
		limiter.AdjustRate(p99, copying)
		if got := uint64(limiter.rate); got != want {
			t.Errorf("after %v the rate is %d, want %d", p99, got, want)
		}
	}
	f(3*time.Millisecond, false, RateOutDefault)
	f(30*time.Millisecond, false, RateOutDefault)
	f(6*time.Millisecond, true, RateOutDefault)
	f(30*time.Millisecond, true, RateOutDefault/2)
	f(30*time.Millisecond, true, RateOutDefault/4)
	f(30*time.Millisecond, false, RateOutDefault)
}

// A free place goes to the copy with the lowest rank, also if the rank has fallen while it waited.
func TestSemaphoreRanks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		semaphore, ranks := NewSemaphore(1, 4), []int{2, 2, 1, 2}
		first, _ := semaphore.Acquire(t.Context())
		var order []int
		var waiting sync.WaitGroup
		for i := range ranks {
			waiting.Go(func() {
				release, _ := semaphore.AcquireRanked(t.Context(), func() int { return ranks[i] })
				order = append(order, i)
				release()
			})
			synctest.Wait()
		}
		ranks[3] = 1
		first()
		if waiting.Wait(); !slices.Equal(order, []int{2, 3, 0, 1}) {
			t.Errorf("the copies ran in the order %v", order)
		}
	})
}
