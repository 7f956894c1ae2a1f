package diraudit

import (
	"errors"
	"path/filepath"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/verdict"
)

// eventWait is how long a change may show before Linux reports it, if its process is not scheduled.
const eventWait = 250 * time.Millisecond

// judge deals with a path that differs, and reports whether the audit goes on with the next one. The difference counts only if it
// outlasts a cut, and no event explains it.
func (s *step) judge(name string, difference *audit.Difference) (isDone bool, err error) {
	isNew := s.walk.file.suspectedAt.IsZero() || s.walk.file.suspect != s.dir.Index.Entries[name].Entry
	switch {
	case !s.dir.IsRunning && s.dir.Capture.Unanswered() != "": // a cut would take the change for the program's
		return true, s.settle(name, verdict.Asleep, s.count(name, difference))
	case s.isReadByEachCut(name):
		return true, s.dir.Cut()
	case isNew && !s.isProven, s.dir.Capture.IsChanged(name):
		return false, s.suspect(name)
	case !s.isProven && s.dir.IsRunning && time.Since(s.walk.file.suspectedAt) < eventWait:
		return false, audit.ErrLater
	}
	write := verdict.Unwritten
	if s.round.FileWins(filepath.Join(s.path, name), s.standingOf(name), difference) {
		write = verdict.Missed
	}
	return true, s.settle(name, write, difference)
}

// isReadByEachCut reports whether a file may change without events, and does not rest.
func (s *step) isReadByEachCut(name string) bool {
	captured := s.dir.Capture.FileAt(name)
	if !captured.IsOpen {
		return false
	}
	info, err := s.dir.Root.Lstat(name)
	return err != nil || filestat.StampOf(info) != captured.RestsAt
}

// suspect gives a cut the chance to replicate a difference.
func (s *step) suspect(name string) error {
	before := s.dir.Index.Entries[name].Entry
	s.walk.file.suspect = before
	s.walk.file.suspectedAt = time.Now()
	if err := s.dir.Cut(); err != nil {
		return err
	}
	after := s.dir.Index.Entries[name].Entry
	if after == before && s.dir.IsRunning {
		return audit.ErrLater
	}
	if after != before && after.Kind == dirstore.KindPlain && before.Kind == dirstore.KindPlain {
		s.walk.file.offset += dirstore.PageSize // a file that keeps changing must not hold the round up
		s.walk.file.hasSkipped = true
	}
	return nil
}

// standingOf returns audit.Audited if no write can have been missed.
func (s *step) standingOf(name string) audit.Standing {
	known := s.dir.Stamps.Files[name]
	captured := s.dir.Capture.FileAt(name)
	switch {
	case !s.walk.file.isBegun || s.walk.file.stamp != known.Stamp:
		return audit.Unaudited
	case s.dir.Index.Entries[name].Kind == dirstore.KindPlain && captured.RestsAt != known.Stamp && !captured.IsAppended:
		return audit.Audited // no write has a stamp or a descriptor
	default:
		return known.Standing
	}
}

// count counts and logs a difference, and returns it.
func (s *step) count(name string, difference *audit.Difference) *audit.Difference {
	s.dir.Local.Config.Audits.Count(s.dir.Name.Key, filepath.Join(s.path, name), difference)
	return difference
}

// settle returns the difference if the store wins it, and otherwise heals it.
func (s *step) settle(name string, write verdict.Write, difference *audit.Difference) error {
	if verdict.Decide(verdict.Facts{Write: write}) == verdict.StoreWins {
		s.dir.Stamps.Distrust(name)
		return difference
	}
	return s.heal(name, difference)
}

// heal replicates a write that the capture has missed, and keeps what the replicas had.
func (s *step) heal(name string, difference *audit.Difference) error {
	stored := s.dir.Index.Entries[name].Entry
	s.dir.Capture.Reread(name)
	err := s.dir.Cut()
	if _, isRefusal := errors.AsType[*localdirs.Refusal](err); isRefusal || api.CodeOf(err) == api.CodeStateUnusable {
		return err // the file is set aside
	}
	loser := s.dir.Local.LoserAt(s.path, name, stored.Size)
	if !stored.Kind.HasContent() {
		loser.Size = -1
	}
	var done func()
	loser.Before, done = dirstore.PagesOf(s.files, stored)
	defer done()
	if err == nil {
		loser.After, done = s.dir.Local.StoredPages(s.dir.Name.Slot, s.dir.Name.Key, stored)
		defer done()
	}
	s.round.Healed(difference, loser)
	return err
}
