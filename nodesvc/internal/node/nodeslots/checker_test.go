package nodeslots

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

const (
	slots = 8
	every = slots * time.Hour
)

// fakeEngine counts what is checked.
type fakeEngine struct {
	parts, compared [slots]int
	outcomes        map[api.Slot]api.CheckOutcome // other slots are the same
	findings        replication.Findings
}

func (e *fakeEngine) VerifyFiles(_ context.Context, part, _ int, _ replication.Pace) error {
	e.parts[part]++
	return nil
}

func (e *fakeEngine) Compare(_ context.Context, slot api.Slot, _ api.NodeID, _ replication.Pace) (api.SlotCheck, error) {
	e.compared[slot]++
	if outcome, ok := e.outcomes[slot]; ok {
		return api.SlotCheck{Outcome: outcome}, nil
	}
	return api.SlotCheck{Outcome: api.CheckSame}, nil
}

func (e *fakeEngine) Findings() replication.Findings      { return e.findings }
func (e *fakeEngine) Remember(found replication.Findings) { e.findings = found }

func newChecker(e *fakeEngine, path string, every time.Duration) *Checker {
	return NewChecker(CheckerConfig{Engine: e, Slots: slots, Every: every, Compares: true, Path: path, Logger: slog.New(slog.DiscardHandler)})
}

func runFor(t *testing.T, c *Checker, duration time.Duration) {
	ctx, cancel := context.WithTimeout(t.Context(), duration)
	defer cancel()
	c.Run(ctx, func() bool { return true })
}

func (e *fakeEngine) wantSteps(t *testing.T, want [slots]int) {
	t.Helper()
	if e.parts != want || e.compared != want {
		t.Errorf("parts %v and slots %v were checked, want %v", e.parts, e.compared, want)
	}
}

// TestRoundSurvivesRestarts: steps are spread over the round. A new process takes those that were missed, one round at most.
func TestRoundSurvivesRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, path := &fakeEngine{}, filepath.Join(t.TempDir(), "check")
		runFor(t, newChecker(e, path, every), 3*time.Hour+time.Minute)
		e.wantSteps(t, [slots]int{1, 1, 1})

		time.Sleep(2 * time.Hour)
		c := newChecker(e, path, every)
		if behind := c.Behind(time.Now()); behind.Round(time.Hour) != time.Hour {
			t.Errorf("it is %v behind", behind)
		}
		runFor(t, c, time.Minute)
		e.wantSteps(t, [slots]int{1, 1, 1, 1, 1})
		if behind := c.Behind(time.Now()); behind != 0 {
			t.Errorf("it is still %v behind", behind)
		}

		time.Sleep(100 * every)
		runFor(t, newChecker(e, path, every), time.Minute)
		e.wantSteps(t, [slots]int{2, 2, 2, 2, 2, 1, 1, 1})
	})
}

// TestOddFiles: a file that is damaged, or from the future, does not stop the check. With no rounds there are no steps.
func TestOddFiles(t *testing.T) {
	f := func(content string, every time.Duration, want [slots]int) {
		synctest.Test(t, func(t *testing.T) {
			e, path := &fakeEngine{}, filepath.Join(t.TempDir(), "check")
			if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
			runFor(t, newChecker(e, path, every), time.Hour+time.Minute)
			e.wantSteps(t, want)
		})
	}
	f(`{"until": "20`, every, [slots]int{1})
	f(`{"until": "2100-01-01T00:00:00Z"}`, every, [slots]int{1})
	f(`{"until": "1999-01-01T00:00:00Z"}`, 0, [slots]int{})
}

// TestRetries: a slot that differs is remembered, and compared again a few times. So is one that could not be compared.
func TestRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, path := &fakeEngine{}, filepath.Join(t.TempDir(), "check")
		c := newChecker(e, path, every)
		e.findings.Differing = []api.Slot{7}
		runFor(t, c, time.Second)

		e = &fakeEngine{outcomes: map[api.Slot]api.CheckOutcome{0: api.CheckIncomplete, 7: api.CheckDiffers}}
		c = newChecker(e, path, every)
		runFor(t, c, 6*time.Hour+time.Minute)
		if !slices.Equal(e.findings.Differing, []api.Slot{7}) || e.compared[0] != 1+retriesMax || e.compared[7] != retriesMax {
			t.Errorf("%+v", e)
		}
		if got, want := c.Outcomes(), [...]uint64{5, 0, retriesMax, 1 + retriesMax}; got != want {
			t.Errorf("outcomes: %v, want %v", got, want)
		}
	})
}
