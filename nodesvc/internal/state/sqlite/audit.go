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
func (d *database) audit(held context.Context) (isDone bool, err error) {
	r := d.replicator
	isAudited, err := r.audits.Step(d.name, func(round *audit.Round) (bool, error) {
		if d.currentVerification() == verificationDue { // earlier steps were taken before the file has rested
			round.Progress = nil
			d.setVerification(verificationBegun)
		}
		if round.Progress == nil {
			round.Progress = new(audit.Pages)
		}
		isDone, err = d.comparePages(round.Progress.(*audit.Pages))
		if difference, differs := errors.AsType[*audit.Difference](err); differs {
			round.Progress = nil
			return false, d.heal(held, round, difference)
		} else if dbdisk.IsUnreadable(err, d.path) || errors.Is(err, dbformat.ErrDamaged) {
			round.Progress = nil
			return false, d.refuse(held, err)
		}
		return isDone, err
	})
	if isDone {
		d.setVerification(verificationDone)
	}
	if isAudited {
		d.setStanding(audit.Audited)
	} else if isDone {
		d.setStanding(audit.Unaudited)
	}
	return isDone, err
}

// comparePages compares the next pages with the store.
func (d *database) comparePages(pages *audit.Pages) (isDone bool, err error) {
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
		if isDone, err = pages.Step(d.openForAudit, content, d.file); isDone {
			err = d.file.CheckIndex()
		}
		return isDone && err == nil, err
	}
	file, err := audit.OpenDatabase(d.openForAudit, d.file)
	if err != nil {
		return false, err
	}
	defer file.Close()
	if _, _, isAny := d.file.Pending(); !isAny && file.PageCount() > 1 { // the first page alone has no tables
		return false, &audit.Difference{What: "the replicas do not have it", IsInLog: true}
	}
	return true, nil
}

func (d *database) openForAudit(suffix string) (*os.File, error) {
	path, err := dbdisk.Target(d.path)
	if err != nil {
		return nil, err
	}
	return os.Open(path + suffix)
}

// heal ends a difference. If the file wins, a new dbfile.File compares all of it with the store, and refuses it unless it is sound.
func (d *database) heal(held context.Context, round *audit.Round, difference *audit.Difference) error {
	r := d.replicator
	e, _ := d.entry()
	if !round.FileWins(d.path, e.Standing, difference) {
		if (e.Standing.MayRot() || difference.IsOneBit) && !difference.IsInLog {
			return d.refuse(held, fmt.Errorf("%w: %w, although nothing has written there", dbformat.ErrDamaged, difference))
		}
		return d.refuse(held, difference)
	}
	before, done, err := d.stored()
	defer done()
	if err != nil {
		return err
	}
	d.file.Distrust()
	r.mu.Lock()
	d.events.unanswered++ // as for a job, no request can be told of an undo: the write waits for the replicas, or is set aside
	d.events.unvisited++
	r.mu.Unlock()
	if _, err = d.key.serve(r.Lasting(held), busyWait); d.refusal != nil {
		_, err = d.key.serve(r.Lasting(held), backgroundWait) // it sets the file aside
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
func (d *database) refuse(held context.Context, refusal error) error {
	r := d.replicator
	d.refusal = refusal
	d.setWrong()
	r.mu.Lock()
	d.key.invalidate(errUndone())
	r.mu.Unlock()
	_, err := d.key.serve(r.Lasting(held), backgroundWait)
	return err
}

// noteWrites has the open file audited, if there were writes or its stamp says so. The node serves the key.
func (d *database) noteWrites(hadWrites bool) {
	if d.file == nil {
		return
	}
	stamp := d.file.Mark().Stamp
	if !hadWrites && stamp == d.notedStamp {
		return
	}
	if e, isKnown := d.entry(); isKnown {
		d.notedStamp = stamp
		if d.replicator.audits.Written(d.name, e.Standing); e.Standing == audit.Audited {
			d.setStanding(audit.Unaudited)
		}
	}
}

// notePut says that the sidecar has written the open file. isWhole says that it has compared all pages.
func (d *database) notePut(isWhole bool) {
	r := d.replicator
	e, _ := d.entry()
	switch d.notedStamp = e.Mark.Stamp; {
	case isWhole:
		r.audits.Forget(d.name)
		d.setStanding(audit.Audited)
	case e.Standing != audit.Audited:
		d.setStanding(audit.Unaudited)
		if d.key.slot.isServed() {
			r.audits.Doubt(d.name)
		}
	}
}

// auditBeforeLoss audits a locked file that is about to be removed or overwritten, unless that was done. Of a large one that requests wait
// for it leaves that to a later round, unless all its pages are compared in any case. changes are those that the capture knows of.
func (d *database) auditBeforeLoss(content *keystate.Database, changes *dbfile.Changes, isAll bool) *audit.Difference {
	r := d.replicator
	e, isKnown := d.entry()
	isSmall := d.file.Info().Size <= dbfile.SmallMax
	if !isKnown || e.Standing == audit.Audited && d.file.Mark().Stamp == d.notedStamp && (changes == nil || isSmall) {
		return nil
	}
	d.setStanding(audit.Unaudited)
	if !isSmall && !isAll && content != nil && d.key.slot.isServed() {
		return nil
	}
	defer r.audits.Charge(time.Now())
	var err error
	switch {
	case content != nil && content.Version() == e.Version:
		for pages, isDone := new(audit.Pages), false; !isDone && err == nil; {
			isDone, err = pages.Step(d.openForAudit, content, lockedCapture{d.file, changes})
		}
	case changes == nil: // the store has gone on since, so the file is compared with the sum of what was captured
		err = d.compareSum(d.file.Mark().Sum)
	default:
		err = d.compareSum(changes.Sum())
	}
	difference, differs := errors.AsType[*audit.Difference](err)
	if differs {
		r.audits.Count(d.name.Key, d.path, difference)
	} else if err == nil {
		d.notedStamp = d.file.Mark().Stamp
		d.setStanding(audit.Audited)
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

func (d *database) compareSum(captured uint64) error {
	if captured == 0 {
		return errors.New("not all of its pages were ever read")
	}
	file, err := audit.OpenDatabase(d.openForAudit, d.file)
	if err != nil {
		return err
	}
	defer file.Close()
	if sum, err := pagehash.Sum(file); err != nil || sum == captured {
		return err
	}
	return &audit.Difference{What: "it differs from what this node has replicated"}
}

func (d *database) standing() audit.Standing {
	e, _ := d.entry()
	return e.Standing
}

func (d *database) setStanding(standing audit.Standing) {
	d.replicator.ledger.Update(d.name, func(e *ledger.Entry) { e.Standing = standing })
}
