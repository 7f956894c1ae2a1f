package archivewatch

import (
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/control/fsm"
)

// uploadProgress is how far the primaries have uploaded their changes.
type uploadProgress struct {
	api.ArchiveUploaded
	held       map[ring.NodeIndex]int // slots by primary
	slotsIndex uint64                 // of the state from which held is
}

// uploaded returns what the archive learns of the uploads. It is zero while a new leader waits for the first reports.
func (p *period) uploaded(state *fsm.State, now time.Time) api.ArchiveUploaded {
	u := &p.progress
	if now.Sub(u.Time) < api.NodeBeatInterval {
		return u.ArchiveUploaded
	}
	if u.held == nil || u.slotsIndex != state.Slots.Index() {
		u.held, u.slotsIndex = state.Slots.Held(), state.Slots.Index()
	}
	until, known, lagging := now, 0, []string(nil)
	for _, registered := range state.Nodes.List() {
		// The last report of a node that is down still says what its slots lack.
		last, slots := p.nodes[registered.Registration.ID], u.held[registered.Index]
		if last == nil || slots == 0 {
			continue
		}
		if isLagging(last.report, state.Archives.Current.ArchiveSettings) {
			lagging = append(lagging, string(registered.Registration.ID))
		}
		if report := last.report; report != nil && report.Archive == p.archive && report.CaughtUp != nil {
			if known += slots; last.at.Add(-time.Duration(*report.CaughtUp)).Before(until) {
				until = last.at.Add(-time.Duration(*report.CaughtUp))
			}
		}
	}
	if known == state.Slots.Count() && until.After(u.Until) {
		u.Until = until.UTC()
	}
	if !u.Until.IsZero() || now.Sub(p.began) >= settleTime {
		u.Time, u.Lagging = now.UTC(), joinNames(lagging)
	}
	return u.ArchiveUploaded
}

// isLagging reports whether a node is known to have changes that it has long failed to upload. report may be nil.
func isLagging(report *api.ArchiveReport, settings api.ArchiveSettings) bool {
	if report == nil || report.KeyID != settings.KeyID && report.KeyID != settings.OldKeyID {
		return true
	}
	limit := lagLimit(settings)
	return report.Lag > limit || report.Problem != "" && (report.CaughtUp == nil || *report.CaughtUp > limit)
}

func lagLimit(settings api.ArchiveSettings) api.Duration {
	return api.Duration(lagMax) + 2*settings.Every
}
