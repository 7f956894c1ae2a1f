package sqlite

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pagehash"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/ledger"
)

// audit takes a step, and reports whether it was the last one of its round. The caller has the turn, and holds the slot.
func (vf *verifier) audit(held context.Context) (isDone bool, err error) {
	d, r := vf.db, vf.db.replicator
	isAudited, err := r.audits.Step(d.name, func(round *audit.Round) (bool, error) {
		if vf.currentVerification() == verificationDue { // earlier steps were taken before the file has rested
			round.Progress = nil
			vf.setVerification(verificationBegun)
		}
		if round.Progress == nil {
			round.Progress = new(audit.Pages)
		}
		isDone, err = vf.compare(round.Progress.(*audit.Pages))
		if difference, differs := errors.AsType[*audit.Difference](err); differs {
			round.Progress = nil
			return false, vf.heal(held, round, difference)
		} else if dbdisk.IsUnreadable(err, d.path) || errors.Is(err, dbformat.ErrDamaged) {
			round.Progress = nil
			return false, vf.refuse(held, err)
		}
		return isDone, err
	})
	if isDone {
		vf.setVerification(verificationDone)
	}
	if isAudited {
		vf.setStanding(audit.Audited)
	} else if isDone {
		vf.setStanding(audit.Unaudited)
	}
	return isDone, err
}

// compare compares the next pages with the store.
func (vf *verifier) compare(pages *audit.Pages) (isDone bool, err error) {
	d := vf.db
	e, _ := d.entry()
	content, done, err := d.stored()
	defer done()
	if err == nil {
		err = d.open()
	}
	switch {
	case errors.Is(err, fs.ErrNotExist) || d.refusal != nil || d.key.currentPhase() == keyUnplaced || content != nil && content.Version() != e.Version:
		return false, audit.ErrLater // a round comes first
	case err != nil:
		return false, err
	case content != nil:
		if isDone, err = pages.Step(vf.openForAudit, content, d.file); isDone {
			err = d.file.CheckIndex()
		}
		return isDone && err == nil, err
	}
	file, err := audit.OpenDatabase(vf.openForAudit, d.file.IsIndexUsed())
	if err != nil {
		return false, err
	}
	defer file.Close()
	if _, _, isAny := d.file.Pending(); !isAny && file.PageCount() > 1 { // the first page alone has no tables
		return false, &audit.Difference{What: "the replicas do not have it", IsInLog: true}
	}
	return true, nil
}

func (vf *verifier) openForAudit(suffix string) (*os.File, error) {
	path, err := dbdisk.Target(vf.db.path)
	if err != nil {
		return nil, err
	}
	return os.Open(path + suffix)
}

// heal ends a difference. If the file wins, a new dbfile.File compares all of it with the store, and refuses it unless it is sound.
func (vf *verifier) heal(held context.Context, round *audit.Round, difference *audit.Difference) error {
	d, r := vf.db, vf.db.replicator
	e, _ := d.entry()
	if !round.FileWins(d.path, e.Standing, difference) {
		if (e.Standing.MayRot() || difference.IsOneBit) && !difference.IsInLog {
			return vf.refuse(held, fmt.Errorf("%w: %w, although nothing has written there", dbformat.ErrDamaged, difference))
		}
		return vf.refuse(held, difference)
	}
	before, done, err := d.stored()
	defer done()
	if err != nil {
		return err
	}
	d.file.Distrust()
	r.mu.Lock()
	d.events.seen.unanswered++ // as for a job, no request can be told of an undo: the write waits for the replicas, or is set aside
	d.events.seen.unvisited++
	r.mu.Unlock()
	if _, err = d.key.rounds.serve(r.Lasting(held), busyWait); d.refusal != nil {
		_, err = d.key.rounds.serve(r.Lasting(held), backgroundWait) // it sets the file aside
		return err
	} else if err != nil && d.file != nil {
		if _, unread := d.file.Changes(0); errors.Is(unread, dbformat.ErrDamaged) {
			return err // so it will be, unless its writer makes it sound
		}
	}
	after, doneAfter, _ := d.stored()
	defer doneAfter()
	loser := audit.Loser{Path: d.path, Name: strings.TrimPrefix(d.path, r.matcher.Root()), Size: -1}
	if before != nil {
		loser.Size, loser.Before = dbformat.SizeOf(before), before
	}
	if after != nil && (before == nil || after.Version() != before.Version()) {
		loser.After = after
	} else if err == nil {
		err = fmt.Errorf("cannot heal %s: %w", d.path, difference)
	}
	round.Healed(difference, loser)
	return err
}

// refuse sets the file aside, and puts the replicated state back.
func (vf *verifier) refuse(held context.Context, refusal error) error {
	d, r := vf.db, vf.db.replicator
	d.refusal = refusal
	d.placement.setWrong()
	r.mu.Lock()
	d.key.invalidate(errUndone())
	r.mu.Unlock()
	_, err := d.key.rounds.serve(r.Lasting(held), backgroundWait)
	return err
}

// noteWrites has the open file audited, if there were writes or its stamp says so. The node serves the key.
func (vf *verifier) noteWrites(hadWrites bool) {
	d := vf.db
	if d.file == nil {
		return
	}
	stamp := d.file.Mark().Stamp
	if !hadWrites && stamp == vf.noted {
		return
	}
	if e, isKnown := d.entry(); isKnown {
		vf.noted = stamp
		if d.replicator.audits.Written(d.name, e.Standing); e.Standing == audit.Audited {
			vf.setStanding(audit.Unaudited)
		}
	}
}

// notePut says that the sidecar has written the open file. isWhole says that it has compared all pages.
func (vf *verifier) notePut(isWhole bool) {
	d, r := vf.db, vf.db.replicator
	e, _ := d.entry()
	switch vf.noted = e.Mark.Stamp; {
	case isWhole:
		r.audits.Forget(d.name)
		vf.setStanding(audit.Audited)
	case e.Standing != audit.Audited:
		if vf.setStanding(audit.Unaudited); d.key.slot.isServed() {
			r.audits.Doubt(d.name)
		}
	}
}

// auditBeforeLoss audits a locked file that is about to be removed or overwritten, unless that was done. Of a large one that requests wait
// for it leaves that to a later round, unless all its pages are compared in any case. changes are those that the capture knows of.
func (vf *verifier) auditBeforeLoss(content *keystate.Database, changes *dbfile.Changes, isAll bool) *audit.Difference {
	d, r := vf.db, vf.db.replicator
	e, isKnown := d.entry()
	isSmall := d.file.Info().Size <= dbfile.SmallMax
	if !isKnown || e.Standing == audit.Audited && d.file.Mark().Stamp == vf.noted && (changes == nil || isSmall) {
		return nil
	}
	if vf.setStanding(audit.Unaudited); !isSmall && !isAll && content != nil && d.key.slot.isServed() {
		return nil
	}
	defer r.audits.Charge(time.Now())
	var err error
	switch {
	case content != nil && content.Version() == e.Version:
		for pages, isDone := new(audit.Pages), false; !isDone && err == nil; {
			isDone, err = pages.Step(vf.openForAudit, content, lockedCapture{d.file, changes})
		}
	case changes == nil: // the store has gone on since, so the file is compared with the sum of what was captured
		err = vf.compareSum(d.file.Mark().Sum)
	default:
		err = vf.compareSum(changes.Sum())
	}
	difference, differs := errors.AsType[*audit.Difference](err)
	if differs {
		r.audits.Count(d.name.Key, d.path, difference)
	} else if err == nil {
		vf.noted = d.file.Mark().Stamp
		vf.setStanding(audit.Audited)
		r.audits.Forget(d.name)
	}
	return difference
}

// lockedCapture is the audit.Capture of a file whose changes were read under its lock.
type lockedCapture struct {
	*dbfile.File
	changes *dbfile.Changes // nil: there are none
}

// Pending implements audit.Capture.
func (c lockedCapture) Pending() (isNamed func(uint32) bool, isAll, isAny bool) {
	return func(page uint32) bool {
		if c.changes == nil {
			return false
		}
		_, isChanged := slices.BinarySearch(c.changes.Numbers(), page)
		return isChanged || page == 0 || page > c.changes.PageCount()
	}, false, c.changes != nil
}

func (vf *verifier) compareSum(captured uint64) error {
	if captured == 0 {
		return errors.New("not all of its pages were ever read")
	}
	file, err := audit.OpenDatabase(vf.openForAudit, vf.db.file.IsIndexUsed())
	if err != nil {
		return err
	}
	defer file.Close()
	if sum, err := pagehash.Sum(file); err != nil || sum == captured {
		return err
	}
	return &audit.Difference{What: "it differs from what this node has replicated"}
}

func (vf *verifier) standing() audit.Standing {
	e, _ := vf.db.entry()
	return e.Standing
}

func (vf *verifier) setStanding(standing audit.Standing) {
	d := vf.db
	d.replicator.ledger.Update(d.name, func(e *ledger.Entry) { e.Standing = standing })
}
