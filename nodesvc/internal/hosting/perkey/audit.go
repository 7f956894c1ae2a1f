package perkey

import (
	"context"
	"errors"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// auditOpenMax is how long the directory of a sleeping key stays open for an audit. The next step opens it again.
const auditOpenMax = time.Minute

// audited is the Keeper as an audit.Keeper.
type audited struct{ keeper *Keeper }

// Files implements audit.Keeper.
func (d audited) Files(slot api.Slot) ([]audit.File, error) { return d.keeper.dirs.Files(slot) }

// Audit implements audit.Keeper. It starts no program.
func (d audited) Audit(held context.Context, name keystate.Name) error {
	a, err := d.keeper.roster.forAudit(name.Key, name.Slot, keepOpen)
	if a == nil {
		return errors.Join(audit.ErrLater, err)
	}
	return a.files.auditStep(held)
}

// auditStep takes the next step of an audit, beside the program or for a sleeping key.
func (c *cutter) auditStep(held context.Context) (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.isClosed || c.failure.Load() != nil || c.activation.stopping.Err() != nil:
		return audit.ErrLater
	case c.activation.givesWay():
		return c.auditAsleep(held)
	}
	_, err = c.audit(func() error { c.cutWhileRunning(false, false); return c.last.err }, true)
	return err
}

// audit takes a step. If the store wins a difference, the activation fails. The cutter is locked.
func (c *cutter) audit(cut func() error, isRunning bool) (isDone bool, err error) {
	isDone, err = c.dir.Audit(cut, isRunning)
	_, isRefusal := errors.AsType[*localdirs.Refusal](err)
	if _, differs := errors.AsType[*audit.Difference](err); differs || isRefusal {
		c.fail(err, false)
		return false, audit.ErrLater // the round goes on when the files are put back
	}
	return isDone, err
}

// auditEnded is audit while no program runs.
func (c *cutter) auditEnded() (isDone bool, err error) {
	return c.audit(func() error { return c.cut(keydir.Cut{}).err }, false)
}

// auditBeforeSleep audits what takes no longer than a request may wait. The rest follows while the key sleeps. The cutter is locked.
func (c *cutter) auditBeforeSleep() {
	c.dir.Tidy()
	c.dir.NoteWrite() // the cuts may have missed every event
	for deadline := time.Now().Add(audit.HurryMax); ; {
		isDone, err := c.auditEnded()
		if err != nil || isDone && !c.shared.audits.Waits(keystate.Name{Slot: c.slot, Key: c.key}) || time.Now().After(deadline) {
			return
		}
	}
}

// auditAsleep takes a step for a sleeping key. The cutter is locked.
func (c *cutter) auditAsleep(held context.Context) (err error) {
	isDone := true
	defer func() {
		if isDone || err != nil {
			c.activation.stop()
		}
	}()
	if began := time.Now(); c.dir == nil {
		c.sleptAt = c.shared.dirs.Placer.SleptAt(c.slot, c.key) // zero: the directory has gone since it was listed
		if version, err := c.config.Store.DirectoryVersion(c.slot, c.key); err != nil || version == 0 || c.sleptAt.IsZero() {
			c.shared.audits.Forget(keystate.Name{Slot: c.slot, Key: c.key})
			return err
		}
		c.dir, err = c.shared.dirs.PlaceUnverified(c.slot, c.key)
		c.shared.audits.Charge(began)
		if err != nil {
			return err
		}
	}
	lasting, cancel := context.WithCancel(context.WithoutCancel(held))
	defer cancel()
	defer context.AfterFunc(c.shared.life.patient, cancel)()
	c.activation.held = lasting
	isDone, err = c.auditEnded()
	if err != nil && !errors.Is(err, audit.ErrLater) && c.dir.MayChange() {
		c.fail(err, false) // the next Place must not take the files for replicated
	}
	return err
}

// keepOpen is the job of an activation for an audit.
func keepOpen(a *activation) error {
	_ = pace.Sleep(a.stopping, auditOpenMax)
	a.files.closeAfterAudit()
	return nil
}

func (c *cutter) closeAfterAudit() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.isClosed = true
	if c.dir == nil {
		return
	}
	if c.failed() != nil {
		c.undo(false)
	} else {
		c.dir.Sleep()
	}
	c.shared.dirs.Placer.SetSleptAt(c.slot, c.key, c.sleptAt) // an audit is no use of the key
}
