package sqlite

import (
	"errors"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/ledger"
)

// Why the writes in a file are not replicated.
const (
	reasonInTheWay    = "it was in the way: the service wrote it while this node did not have the key's current database"
	reasonElsewhere   = "the service wrote it, and another node serves its key"
	reasonStopped     = "the service wrote it when the sidecar could no longer replicate"
	reasonUnnamed     = "a write to it is undone, and it also differs from the replicas in pages that this write may not have changed"
	reasonForeign     = "it was in the way: it was there before the sidecar started, and the cluster does not have it"
	reasonOverwritten = "it differs from the replicas in pages that its log has not named, by a write or as an older copy"
	reasonLeftOver    = "it is from before the sidecar's start, and may be only outdated"
)

// What to do about it.
const (
	remedyWrites = "write a database only in a request for its key, or in an alarm; take what you need from the copy, then delete the copy"
	remedyImport = "stead import brings it into the cluster; --local declares it as a file that may stay behind"
	remedyCheck  = "take what you need from the copy, then delete the copy"
	remedyUnseen = "after a crash, these are usually the writes of requests that got an error; " + remedyCheck
	remedyOlder  = "after an upgrade, these are usually files from before their key moved; " + remedyCheck
	remedyMissed = "it may have an acknowledged write that the sidecar has missed; " + remedyCheck
	remedyDamage = "find out what has changed the file, which may be the disk; then delete the copy"
)

// crashTime is how long after a sidecar's last note of a large database a write counts as one that its end has interrupted.
const crashTime = 2 * time.Second

// errSetAside is the refusal of a file whose bytes need not be kept again.
var errSetAside = errors.New("the file is being overwritten")

// keptCopy is where the file is set aside that the service goes on writing to.
type keptCopy struct {
	path string // empty: nowhere
	time time.Time
}

// lossBy returns what the operator must be told before the locked file is overwritten or removed. That is nil if the file has nothing
// but what was replicated, or what requests have written that have failed. content is what the store has, or nil. isWhole says that
// no page of the file will stay as it is for a later audit.
func (d *database) lossBy(content *keystate.Database, reason string, isWhole bool) (*api.FileWarning, error) {
	if events := d.eventsSoFar(); d.refusal == errSetAside && events.unanswered == d.covered.unanswered && events.renames == d.covered.renames {
		return nil, nil
	}
	e, isKnown := d.entry()
	if e.Version == ledger.VersionLost {
		d.file.Forget()
	}
	_, isAll, _ := d.file.Pending()
	changes, err := d.file.Changes(backgroundWait)
	difference, hasDiffered := errors.AsType[*audit.Difference](d.refusal)
	switch {
	case hasDiffered && errors.Is(d.refusal, dbformat.ErrDamaged):
		return d.newLoss(api.FileDamaged, difference.Error()+", and the sidecar has seen no write there", "check the disk; if that is sound, "+remedyMissed), nil
	case errors.Is(d.refusal, dbfile.ErrOverwritten) && !e.Standing.MayRot():
		return d.newLoss(api.FileSetAside, reasonOverwritten, remedyMissed), nil
	case errors.Is(d.refusal, dbformat.ErrDamaged):
		return d.newLoss(api.FileDamaged, d.refusal.Error(), remedyDamage), nil
	case errors.Is(err, dbformat.ErrDamaged) || errors.Is(err, dbformat.ErrUnsupported):
		return d.newLoss(api.FileDamaged, err.Error(), remedyDamage), nil
	case e.Version == ledger.VersionLost:
		return d.lossOfLastCopy(content, changes)
	case hasDiffered:
		return d.newLoss(api.FileSetAside, d.refusal.Error(), remedyMissed), nil
	case err != nil || changes != nil && changes.PageCount() == 0:
		return nil, err
	}
	if difference := d.auditBeforeLoss(content, changes, isAll || isWhole); difference != nil {
		return d.newLoss(api.FileSetAside, difference.Error(), remedyMissed), nil
	} else if changes == nil || changes.IsSame() {
		return nil, nil
	}
	if content != nil {
		if areIn, err := changes.AreIn(content); err != nil || areIn {
			return nil, err
		}
	}
	// Without a note of what a file had, an earlier state of the database looks the same as one with writes that the replicas lack.
	isLeftOver := d.isForeign() && content != nil || d.refusal == errUnseen && e.Mark.Inode == 0
	switch {
	case isLeftOver && d.eventsSoFar().writes == 0:
		return d.newLoss(api.FileSetAside, reasonLeftOver, remedyOlder), nil
	case isLeftOver:
		return d.newLoss(api.FileSetAside, reason, remedyWrites), nil
	case d.isForeign():
		return d.newLoss(api.FileSetAside, reasonForeign, remedyImport), nil
	case d.refusal == errUnseen && d.wasInterrupted(e):
		d.replicator.logger.Warn("a large database was in use when the last sidecar ended; writes of its last second that no response had confirmed are undone",
			"path", d.path)
		return nil, nil
	case d.refusal == errUnseen:
		return d.newLoss(api.FileSetAside, errUnseen.Error(), remedyUnseen), nil
	case d.hasOnlyFailedWrites() && (isKnown && !e.IsOffered || isDiskFull(d.refusal)):
		if changes.MayBeOld() && e.Standing != audit.Audited {
			return d.newLoss(api.FileSetAside, reasonUnnamed, remedyMissed), nil
		}
		return nil, nil
	case d.refusal != nil:
		return d.newLoss(api.FileSetAside, "its writes could not be replicated, and are undone: "+d.refusal.Error(), remedyCheck), nil
	default:
		return d.newLoss(api.FileSetAside, reason, remedyWrites), nil
	}
}

// giveUpContent says that what the locked file has now need not be kept any more, also if overwriting it fails halfway.
func (d *database) giveUpContent() {
	d.covered, d.kept, d.refusal = d.eventsSoFar(), keptCopy{}, errSetAside
}

func (d *database) newLoss(kind api.FileWarningKind, reason, remedy string) *api.FileWarning {
	return &api.FileWarning{Kind: kind, Path: d.path, Reason: reason, Remedy: remedy, Time: time.Now()}
}

// wasInterrupted reports whether a large file was last written when the former process ended. To keep a copy after each crash could
// fill the disk.
func (d *database) wasInterrupted(e ledger.Entry) bool {
	stamp, err := dbfile.StampOf(d.path)
	return err == nil && stamp.Size >= standbySizeMin && stamp.Inode == e.Mark.Inode && max(stamp.Written, stamp.LogWritten) < e.UsedAt+int64(crashTime)
}

// setAside keeps all rows of the locked file, on the disk, and tells the operator and the requests that have written it. If mayMove is
// set, it moves the file unless the service has it open.
func (d *database) setAside(loss api.FileWarning, mayMove bool) (isMoved bool, err error) {
	r := d.replicator
	// First: the events of a move would look like writes of the requests that are in the service then. So may those of the key's other files.
	if events := d.eventsSoFar(); events.writes+events.renames > 0 {
		d.key.lose(api.NewProblem(api.CodeStateUnusable, "%s is not replicated, and is set aside: %s", d.path, loss.Reason))
	}
	loss.KeptAt = d.kept.path
	isMoved, err = r.aside.keep(d.file, &loss, mayMove)
	if err != nil && !isMoved {
		return false, err
	}
	d.kept = keptCopy{loss.KeptAt, time.Now()}
	r.config.Warn(loss)
	return isMoved, err
}

// moveAside renames the damaged files at a path without reading them, and tells the operator.
func (d *database) moveAside(path, reason string) error {
	r, loss := d.replicator, d.newLoss(api.FileDamaged, reason, remedyDamage)
	if err := r.aside.move(path, loss); err != nil {
		return err
	}
	r.config.Warn(*loss)
	return nil
}
