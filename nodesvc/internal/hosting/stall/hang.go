package stall

import (
	"context"
	"sync"
	"time"

	"github.com/stead-io/stead/internal/pace"
)

const (
	// hangSteps is in how many steps HangTime is counted. So a pause of the whole machine counts as one step.
	hangSteps = 60
	// lostMin is how many requests a program that hangs has lost. The first may be slow work that keeps no other client waiting.
	lostMin = 2
	// unresponsiveFor is for how long after the last timeout a program counts as unresponsive. It may have recovered unnoticed.
	unresponsiveFor = 5 * time.Minute
)

// silence is a time in which the program sends nothing. It begins with a lost request.
type silence struct {
	lost                      int // requests
	firstTimeout, lastTimeout time.Time

	// A program with one thread may work on a request that is ahead of the health check. It does not hang while that client waits.
	lastAhead uint64 // number of the last such request
	ahead     int    // how many are awaited
}

func (w *Watch) noteLoss(hasTimedOut bool) {
	if w.silence == nil {
		w.silence = &silence{lastAhead: w.entered, ahead: w.awaited}
		select {
		case w.lost <- struct{}{}:
		default:
		}
	}
	s := w.silence
	s.lost++
	if !hasTimedOut {
		return
	}
	s.lastTimeout = time.Now()
	if s.firstTimeout.IsZero() {
		s.firstTimeout = s.lastTimeout
	}
}

// Unresponsive returns for how long requests have kept timing out while the program has sent nothing. Below half of HangTime, it returns 0.
func (w *Watch) Unresponsive() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.silence
	if s == nil || s.ahead > 0 || time.Since(s.lastTimeout) > unresponsiveFor {
		return 0
	}
	lasted := s.lastTimeout.Sub(s.firstTimeout)
	if lasted < w.config.HangTime/2 {
		return 0
	}
	return lasted
}

// Check sends a health check, and waits for any response until ctx ends.
type Check func(ctx context.Context) (isAnswered bool)

// AwaitHang returns true when the program hangs, and false when ctx ends.
func (w *Watch) AwaitHang(ctx context.Context, check Check) bool {
	for {
		select {
		case <-w.lost:
		case <-ctx.Done():
			return false
		}
		if w.step(ctx) && w.examine(ctx, check) { // most silences end within the step
			return true
		}
	}
}

// step waits for one step, and returns false if ctx ends first.
func (w *Watch) step(ctx context.Context) bool {
	_ = pace.Sleep(ctx, w.config.HangTime/hangSteps)
	return ctx.Err() == nil
}

// examine checks the program's health until the present silence ends, or proves to be a hang.
func (w *Watch) examine(ctx context.Context, check Check) (hangs bool) {
	s := w.beginCheck()
	if s == nil {
		return false
	}
	var checking sync.WaitGroup
	defer checking.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	checking.Go(func() { w.repeat(ctx, check) })
	for steps := 0; w.step(ctx); {
		w.mu.Lock()
		hasEnded, ahead, lost := w.silence != s, s.ahead, s.lost
		w.mu.Unlock()
		if hasEnded {
			return false
		}
		if ahead == 0 && !w.config.IsHeldUp() {
			steps++
		}
		if steps >= hangSteps && lost >= lostMin {
			return true
		}
	}
	return false
}

// beginCheck returns the present silence, or nil.
func (w *Watch) beginCheck() *silence {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.silence != nil {
		w.silence.lastAhead, w.silence.ahead = w.entered, w.awaited
	}
	return w.silence
}

// repeat sends the check again after a failure, such as at a full backlog.
func (w *Watch) repeat(ctx context.Context, check Check) {
	for !check(ctx) {
		if !w.step(ctx) {
			return
		}
	}
	w.Hear()
}
