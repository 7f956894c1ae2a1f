package controlplane

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

// TestSlowCommitIsNoSuspension: a long round of tasks restarts the nodes' timeouts only if nothing else has run meanwhile.
func TestSlowCommitIsNoSuspension(t *testing.T) {
	const round = 5 * stallMax
	f := func(processRuns bool, want time.Duration) {
		synctest.Test(t, func(t *testing.T) {
			l := &leader{logger: slog.New(slog.DiscardHandler), awake: time.Now()}
			l.trackers = newTrackers(1, nil, time.Now())
			if processRuns {
				go l.watchSuspensions(t.Context())
			}
			time.Sleep(round)
			if got := l.trackers.leadingFor(l.noticeSuspension()); got != want {
				t.Errorf("the timeouts have run for %v, want %v", got, want)
			}
		})
	}
	f(true, round)
	f(false, 0)
}
