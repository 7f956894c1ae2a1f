package shipper

import (
	"cmp"
	"errors"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// slotState is what the recordUploader knows of a slot.
type slotState struct {
	number api.Slot
	log    replication.LogStatus // as of the present pass

	hasCursor  bool
	sent       archive.Position // the cursor: the next upload follows it
	rewound    archive.Position // where the cursor was before records were sent again
	isShipping bool             // the node uploads until it has caught up; a primary always does
	announces  bool             // the next bundle says where the log ends
	changed    time.Time        // the first change since the last review; zero: none
	waiting    time.Time        // the oldest change that is not uploaded; zero: none

	awaited awaitedRecord

	lineState
}

// isBehind reports whether the node has records to upload after a position.
func (s *slotState) isBehind(at archive.Position) bool {
	return s.isShipping && s.hasCursor && at.Seq < uint64(s.log.Committed)
}

func (s *slotState) has(at archive.Position) bool { return s.log.Has(at.Epoch, ownership.Seq(at.Seq)) }

// epochOf returns the epoch before which no record can continue a line.
func epochOf(line archive.Line) api.Epoch { return max(line.ID.Epoch, line.End.Epoch) }

// reviewAll compares the watched slots with the catalog, and stops watching those that have nothing to do.
func (u *recordUploader) reviewAll() (err error) {
	for number, s := range u.watched {
		s.log = u.Log.Status(number)
		line, exists := u.known.Line(number)
		u.dropOwnLine(s, line, exists)
		u.moveCursor(s, line, exists)
		u.resendIfOverdue(s, line, exists)
		err = cmp.Or(err, u.reviewLine(s, line, exists))
		if !s.isBehind(s.sent) {
			s.isShipping, s.waiting = s.log.IsPrimary, time.Time{}
		} else if s.waiting.IsZero() {
			s.waiting = cmp.Or(s.changed, u.began)
		}
		s.changed = time.Time{}
		isSettled := !s.log.IsPrimary || s.log.Epoch != 0 && s.own == nil && s.renewal == "" && s.doubt.since.IsZero()
		if isSettled && s.log.Archived == s.log.Committed && !s.announces && !s.isBehind(s.sent) {
			delete(u.watched, number)
		}
	}
	return err
}

// moveCursor puts the cursor at the end of the line, unless it is further.
func (u *recordUploader) moveCursor(s *slotState, line archive.Line, exists bool) {
	s.isShipping = s.isShipping || s.log.IsPrimary || s.log.IsLeaving
	if s.hasCursor && !s.has(s.sent) { // the log was deleted or replaced
		s.hasCursor, s.sent, s.rewound = false, archive.Position{}, archive.Position{}
	}
	awaitsOwn := s.own != nil && (!exists || line.ID != s.own.begin.Line)
	if exists && !awaitsOwn && s.has(line.End) && (!s.hasCursor || line.End.Seq > s.sent.Seq) {
		s.hasCursor, s.sent = true, line.End
	}
}

// skip moves the cursor past records that the log does not have, or gives it up.
func (u *recordUploader) skip(s *slotState, cause error) {
	base, isTrimmed := u.Log.Base(s.number), errors.Is(cause, replication.ErrTrimmed)
	switch {
	case isTrimmed && s.rewound.Seq > s.sent.Seq && s.has(s.rewound):
		s.sent = s.rewound
	case isTrimmed && base.Seq > s.sent.Seq: // the sender of the copy has them
		s.sent, s.announces = base, s.log.IsPrimary
	case !s.log.IsPrimary:
		s.hasCursor = false
	default:
		s.abandonLine()
		s.sent, s.announces, s.renewal = u.Log.Applied(s.number), true, reasonForked
		if isTrimmed {
			s.renewal = reasonLost
		}
	}
}
