package archivewatch

import (
	"time"

	"github.com/stead-io/stead/api"
)

const (
	// rateWindow is how long requests are counted before the oldest half is dropped.
	rateWindow = 10 * time.Minute
	// rateMin is how long requests are counted before a month is estimated. The first uploads and the first drill are not typical.
	rateMin = 5 * time.Minute
	month   = 30 * 24 * time.Hour
)

// rate counts the requests of all nodes in two windows that follow each other.
type rate struct{ before, now api.ArchiveRequests }

// add adds what a node has sent between two of its reports.
func (r *rate) add(was, is api.ArchiveRequests, now time.Time) {
	if r.now.Since.IsZero() {
		r.now.Since = now
	} else if now.Sub(r.now.Since) > rateWindow {
		r.before, r.now = r.now, api.ArchiveRequests{Since: now}
	}
	grown := func(was, is uint64) uint64 { return max(was, is) - was }
	r.now.Writes += grown(was.Writes, is.Writes)
	r.now.Reads += grown(was.Reads, is.Reads)
	r.now.Deletes += grown(was.Deletes, is.Deletes)
	r.now.BytesWritten += grown(was.BytesWritten, is.BytesWritten)
	r.now.BytesRead += grown(was.BytesRead, is.BytesRead)
}

// monthly returns nil until it has counted for long enough.
func (r *rate) monthly(now time.Time) *api.ArchiveMonth {
	since := r.before.Since
	if since.IsZero() {
		since = r.now.Since
	}
	measured := now.Sub(since)
	if since.IsZero() || measured < rateMin {
		return nil
	}
	scale := func(before, now uint64) uint64 {
		return uint64(float64(before+now) * float64(month) / float64(measured))
	}
	return &api.ArchiveMonth{
		Measured: api.Duration(measured.Round(time.Second)),
		Writes:   scale(r.before.Writes, r.now.Writes), Reads: scale(r.before.Reads, r.now.Reads), Deletes: scale(r.before.Deletes, r.now.Deletes),
		BytesWritten: scale(r.before.BytesWritten, r.now.BytesWritten), BytesRead: scale(r.before.BytesRead, r.now.BytesRead),
	}
}
