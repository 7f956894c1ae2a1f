package audit

import (
	"log/slog"
	"testing"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// TestRoundsArePaced: the audits of a busy file read 32 KiB per second, and the file waits for pauseMax at most.
func TestRoundsArePaced(t *testing.T) {
	f := func(size int, want time.Duration, isWrittenMeanwhile bool) {
		t.Helper()
		a := New(Config{Logger: slog.New(slog.DiscardHandler)})
		defer a.Close()
		q, name := a.For(nil), keystate.Name{Key: []byte("acme")}
		wantDue := func(after time.Duration, began time.Time) {
			t.Helper()
			if due := q.find(name).due; due.Before(began.Add(after)) || due.After(time.Now().Add(after)) {
				t.Errorf("%d bytes: the round is due after %v, want %v", size, due.Sub(began), after)
			}
		}
		began := time.Now()
		q.Written(name, Audited)
		wantDue(writeDelay, began)
		for left := size; left > 0; left -= StepSize {
			_, _ = q.Step(name, func(r *Round) (bool, error) {
				r.Progress = left
				return left <= StepSize, nil
			})
			if isWrittenMeanwhile {
				q.Written(name, Unaudited)
			}
		}
		q.Written(name, Audited)
		wantDue(want, began)
	}
	for _, isWrittenMeanwhile := range []bool{false, true} {
		f(1<<20, writeDelay, isWrittenMeanwhile)
		f(16<<20, 496*time.Second, isWrittenMeanwhile)
		f(160<<20, pauseMax, isWrittenMeanwhile)
	}
}
