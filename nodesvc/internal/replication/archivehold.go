package replication

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// The hold: every replica keeps its committed records until a committed catalog has them. So trims and cuts stop there, and the state of
// a slot that has moved stays. A successor that has got a copy lacks the records before it, and depends on that.

const (
	// holdMarginMax is how many bytes before the disk's reserve the hold gives way, at most. With a small reserve it is half of that.
	holdMarginMax = 1 << 30
	// holdWarnInterval is the least time between two warnings that the hold gives way.
	holdWarnInterval = time.Minute
	// A copy that would replace records which are not uploaded waits for repairPatience if the slot lacks a replica, else movePatience.
	repairPatience = 5 * time.Second
	movePatience   = 10 * time.Minute
)

// awaitsArchive refuses such a copy.
const awaitsArchive = "it has earlier changes that it cannot upload to the archive"

var errCutHeld = errors.New("the archive has yet to merge the slot's changes; see stead archive status")

// archivedUpTo returns the last record of the log that the archive does not need. It may be beyond the log's end.
func (s *slot) archivedUpTo() seq {
	for i, start := range s.log.meta.History {
		switch rest := s.log.meta.History[i+1:]; {
		case start.Epoch > s.archive.epoch:
			return start.Start - 1
		case start.Epoch == s.archive.epoch && len(rest) > 0:
			return min(max(s.archive.end, start.Start-1), rest[0].Start-1)
		case start.Epoch == s.archive.epoch:
			return max(s.archive.end, start.Start-1)
		}
	}
	return math.MaxUint64
}

// holdLimit returns the last record that this store may remove.
func (s *slot) holdLimit() seq {
	if s.engine.archiving.mode.Load() == archiveOff {
		return math.MaxUint64
	}
	return max(s.archivedUpTo(), s.archive.released)
}

// isHeld reports whether the store keeps records for the archive.
func (s *slot) isHeld() bool { return s.holdLimit() < s.uploadLimit() }

// holdChanged has a locked slot do what may have waited for the archive.
func (s *slot) holdChanged() {
	if s.log.last > 0 {
		s.engine.trimmer.add(s)
	}
	if s.log.last > 0 && s.primary == nil {
		s.engine.reconciles.add(s)
	}
}

// isTrimHeld reports whether a trim would remove nothing, so that the state need not be saved for it.
func (s *slot) isTrimHeld() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.holdLimit() <= max(s.archive.trimmed, s.log.meta.Base) && s.isHeld()
}

// Holds reports whether CutLogs would wait for the archive at a position.
func (a *Archiving) Holds(number api.Slot, at api.LogPosition) bool {
	s := a.engine.slots.get(number)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.isCutHeld(seq(at.Seq))
}

func (s *slot) isCutHeld(last seq) bool {
	return max(s.holdLimit(), s.log.meta.Base) < min(last, s.log.last)
}

// HeldBytes returns about how many bytes of records are kept for the archive.
func (a *Archiving) HeldBytes() int64 { return a.heldBytes.Load() }

// refuseCopy returns why a copy may not replace the log yet, or "". The sender of the copy lacks the records of this log.
func (s *slot) refuseCopy(now time.Time) (refusal string) {
	if max(s.holdLimit(), s.archive.uploaded, s.log.meta.Base) >= s.uploadLimit() || s.check.isUnsound {
		s.archive.copyRefused = time.Time{}
		return ""
	}
	s.archive.copyRefused = cmp.Or(s.archive.copyRefused, now)
	s.engine.archiving.noteChange(s)
	switch waited := now.Sub(s.archive.copyRefused); {
	case waited < repairPatience:
		return notNow
	case waited < movePatience && (!s.isUnderReplicated() || s.engine.archiving.config.RepairsWait):
		return awaitsArchive
	}
	s.archive.released = s.uploadLimit()
	s.engine.logger.Warn("the hold gives way; the archive may get a gap", "slot", s.number, "reason", "a copy replaces the log")
	return ""
}

// saveCommitForCopy returns once the disk knows that the applied records are committed. The receiver of a copy will not have them, and
// this store may not learn of it again after a restart.
func (s *slot) saveCommitForCopy() error {
	if s.engine.archiving.mode.Load() == archiveOff {
		return nil
	}
	done := make(chan error, 1)
	s.mu.Lock()
	s.log.meta.Commit = s.log.knownCommit()
	s.log.store.SetMeta(s.number, s.log.metaCopy(), func(err error) { done <- err })
	s.mu.Unlock()
	return <-done
}

// heldLog is a log with records that are kept for the archive.
type heldLog struct {
	slot                *slot
	uploaded, committed seq
	bytes               int64
	isSpare             bool
}

// limitHold makes the hold give way if it takes too much of the disk: first for records that are uploaded, then for the largest logs.
func (a *Archiving) limitHold(now time.Time) {
	if a.mode.Load() == archiveOff {
		a.heldBytes.Store(0)
		return
	}
	e, limit, reason := a.engine, a.config.HoldBytes, "the archive lacks more records than --archive-hold"
	margin := min(e.disk.reserve/2, holdMarginMax)
	isNearlyFull := a.IsDiskNearlyFull()
	if isNearlyFull {
		limit, reason = min(limit, int64(margin/4)), "the disk is nearly full"
	}
	logs, total := a.heldLogs(isNearlyFull)
	if total > limit {
		for _, held := range logs {
			held.release(held.uploaded)
		}
		logs, total = a.heldLogs(isNearlyFull)
	}
	slices.SortFunc(logs, func(a, b heldLog) int { return cmp.Compare(b.bytes, a.bytes) })
	for ; total > limit; total, logs = total-logs[0].bytes, logs[1:] {
		logs[0].release(logs[0].committed)
		if now.Sub(a.warned) >= holdWarnInterval {
			a.warned = now
			e.logger.Warn("the hold gives way; the archive may get a gap", "slot", logs[0].slot.number, "reason", reason, "bytes", total)
		}
	}
	a.heldBytes.Store(total)
}

// IsDiskNearlyFull reports whether the archive should take no more space on the disk, because writes would soon be refused.
func (a *Archiving) IsDiskNearlyFull() bool {
	return !a.engine.disk.fits(min(a.engine.disk.reserve/2, holdMarginMax))
}

// heldLogs returns the logs that are held, and their bytes. withStates counts the states that only wait to be deleted, too.
func (a *Archiving) heldLogs(withStates bool) (logs []heldLog, total int64) {
	store := a.engine.options.Log
	sizer, isExact := store.(interface{ SizeAfter(api.Slot, seq) int64 })
	a.engine.slots.readActive(func(s *slot) {
		if !s.isHeld() {
			return
		}
		held := heldLog{slot: s, uploaded: s.archive.uploaded, committed: s.uploadLimit(), bytes: store.Size(s.number), isSpare: s.isSpare()}
		if isExact {
			held.bytes = sizer.SizeAfter(s.number, s.holdLimit())
		}
		logs = append(logs, held)
	})
	for i := range logs {
		if withStates && logs[i].isSpare {
			logs[i].bytes += int64(a.engine.states.size(logs[i].slot.number))
		}
		total += logs[i].bytes
	}
	return logs, total
}

func (h heldLog) release(upTo seq) {
	s := h.slot
	s.mu.Lock()
	defer s.mu.Unlock()
	if upTo = min(upTo, s.uploadLimit()); upTo > s.archive.released {
		s.archive.released = upTo
		s.holdChanged()
	}
}
