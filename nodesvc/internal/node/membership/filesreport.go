package membership

import (
	"time"

	"github.com/stead-io/stead/api"
)

// filesInterval is how often heartbeats repeat a report about files that has not changed: a new leader does not have it.
const filesInterval = 2 * time.Second

// filesReport has what heartbeats say about files that are not replicated.
type filesReport struct {
	read func() *api.FileReport // nil: they say nothing

	sent   *api.FileReport
	sentAt time.Time
}

// next returns the report for a heartbeat, or nil if a recent heartbeat had the same one.
func (r *filesReport) next(now time.Time) *api.FileReport {
	if r.read == nil {
		return nil
	}
	report := r.read()
	if report == r.sent && now.Sub(r.sentAt) < filesInterval {
		return nil
	}
	r.sent, r.sentAt = report, now
	return report
}
