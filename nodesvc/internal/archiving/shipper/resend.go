package shipper

import (
	"time"

	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/internal/archive"
)

// overdueRounds is after how many rounds any replica may upload the records that the catalog lacks.
const overdueRounds = 3

// awaitedRecord is a record that the catalog should get soon.
//
// Time does not tell a lost bundle from an archiver that is behind, and such an archiver would never catch up if all replicas uploaded its
// backlog again. So the node first uploads a marker, which is a segment without records. The archiver merges bundles in the order of their
// times, so a catalog that has the marker and lacks the record shows that the record is not on its way.
type awaitedRecord struct {
	seq   ownership.Seq // 0: none
	since time.Time

	needsMarker bool            // the next bundle has one
	markedFor   uint64          // 1 + the number of the last catalog after which one was due; a marker can get lost too
	marker      archive.Receipt // of the first one
}

// resendIfOverdue uploads records again that the archiver has not found: a bundle was lost, or the primary lacks them.
func (u *recordUploader) resendIfOverdue(s *slotState, line archive.Line, exists bool) {
	a := &s.awaited
	if s.log.Archived == s.log.Committed {
		*a = awaitedRecord{}
		return
	}
	if s.log.Archived >= a.seq || a.seq > s.log.Committed {
		*a = awaitedRecord{seq: s.log.Committed, since: u.began}
	}
	if s.isBehind(s.sent) && s.sent.Seq < uint64(a.seq) { // the node has yet to upload it
		*a = awaitedRecord{seq: a.seq, since: u.began}
		return
	}
	if !exists || !s.canContinue(line) {
		return
	}

	left := u.patienceWith(line) - u.began.Sub(a.since)
	isPassed := u.known.HasMerged(a.marker)
	switch {
	case isPassed && left <= 0:
		s.rewound = s.sent
		s.sent = line.End
		s.isShipping = true
		*a = awaitedRecord{seq: a.seq, since: u.began}
	case !isPassed && left <= u.round() && a.markedFor <= u.known.Number:
		a.needsMarker = true
		a.markedFor = u.known.Number + 1
	}
}

// canContinue reports whether the node's log has the records that follow a line.
func (s *slotState) canContinue(line archive.Line) bool {
	isCurrent := s.own == nil || s.own.begin.Line == line.ID
	return isCurrent && s.hasCursor && !line.IsBroken && s.has(line.End)
}

// patienceWith returns how long a line may lack a record. A stalled line is known to lack some.
func (u *recordUploader) patienceWith(line archive.Line) time.Duration {
	if !line.Stalled.IsZero() && u.known.Clock.Sub(line.Stalled) >= u.round()/2 {
		return u.round()
	}
	return overdueRounds * u.round()
}
