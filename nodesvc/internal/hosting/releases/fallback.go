package releases

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keysettings"
	"github.com/stead-io/stead/internal/pace"
)

// Fail has the key fall back, because the release has not started. Its writes are undone.
func (r *Run) Fail(cause error, output string) {
	h, number := r.host, r.Release.Number
	h.Logger.Warn("a release has not started; its key goes on with the former one", "key", string(r.Key), "program", r.settings.Program,
		"release", number, "reason", cause, "output", lastText(output))
	if err := r.noteFailure(cause, output); err != nil {
		r.Postpone(err)
	}
}

// Ready says that the release has started. Only that shows that a newer one is to blame for its failed start, and not the key's data.
func (r *Run) Ready() {
	program, _ := r.host.node.Restrictions.Programs().Program(r.settings.Program)
	for _, failed := range r.settings.Failed {
		failure := &api.ReleaseFailure{Program: program.Name, Release: failed.Release, Attempt: failed.Attempt, Tag: int(uint16(r.hash))}
		release := program.Release(failed.Release)
		isNews := release.Status == api.ReleaseActive && release.Attempt == failed.Attempt && !slices.Contains(release.Failures, failure.Tag)
		if isNews && r.settings.Pin == 0 && failed.Release > r.Release.Number {
			r.host.running.Go(func() { r.host.report(failure) })
		}
	}
}

// GiveUp is Fail for a run that cannot fall back. The key backs off, and then tries all its choices again.
func (r *Run) GiveUp(cause error, output string) {
	if r.IsUpgrading() || len(r.settings.Failed) > 0 && !r.settings.AllFailed {
		_ = r.noteFailure(cause, output) // the next start that fails notes it again
	}
}

// Failure describes for operators how the run has failed.
func (r *Run) Failure(cause error, output string) api.FailedStart {
	return api.FailedStart{Release: r.Release.Number, Attempt: r.Release.Attempt, Time: time.Now().UTC(), Reason: lastText(cause.Error()), Output: lastText(output)}
}

func (r *Run) noteFailure(cause error, output string) error {
	failure := r.Failure(cause, output)
	return r.host.edit(r.Held, r.Slot, r.Key, func(s *keysettings.Settings) error {
		s.AddFailure(failure, !r.CanFallBack)
		return nil
	})
}

func lastText(text string) string {
	return strings.ToValidUTF8(text[max(0, len(text)-failureTextMax):], "?")
}

func (h *Host) report(failure *api.ReleaseFailure) {
	ctx, cancel := context.WithTimeout(h.open, reportTimeout)
	defer cancel()
	for h.node.Cluster.ReportRelease(ctx, api.ReleaseReport{Failure: failure}) != nil {
		if pace.Sleep(ctx, retryInterval) != nil {
			return
		}
	}
}

// Postpone has the key fall back for a while, for a cause that says nothing about the release.
func (r *Run) Postpone(cause error) {
	h, now := r.host, time.Now()
	h.Logger.Warn("a key's upgrade waits for a later start", "key", string(r.Key), "program", r.settings.Program, "release", r.Release.Number, "reason", cause)
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.postponed, func(_ string, until time.Time) bool { return now.After(until) })
	h.postponed[string(r.Key)] = now.Add(postponeTime)
}
