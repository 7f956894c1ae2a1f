package perkey

import (
	"context"
	"errors"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/internal/chans"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/audit"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir/site"
	"github.com/stead-io/stead/nodesvc/keystate"
)

// auditOpenMax is how long the directory of a sleeping key stays open for an audit. The next step opens it again.
const auditOpenMax = time.Minute

// audited is the Keeper as an audit.Keeper.
type audited struct{ keeper *Keeper }

// Files implements audit.Keeper.
func (d audited) Files(slot api.Slot) ([]audit.File, error) { return d.keeper.dirs.Files(slot) }

// Audit implements audit.Keeper. It starts no program.
func (d audited) Audit(held context.Context, name keystate.Name) (err error) {
	k := d.keeper
	k.mu.Lock()
	a := k.activations[string(name.Key)]
	if a == nil && k.awaited[string(name.Key)] == 0 {
		if a, err = k.begin(name.Key, name.Slot, (*activation).keepOpen); err == nil {
			a.isAudit = true
		}
	}
	if a != nil && a.isEviction {
		a.stop()
	}
	mayStep := a != nil && (a.isAudit || chans.IsClosed(a.ready))
	if k.mu.Unlock(); !mayStep {
		return errors.Join(audit.ErrLater, err)
	}
	a.cutting.Lock()
	defer a.cutting.Unlock()
	switch {
	case a.isClosed || a.failure.Load() != nil || a.stopping.Err() != nil:
		return audit.ErrLater
	case a.isAudit:
		return a.auditAsleep(held)
	}
	_, err = a.audit(func() error { a.cutWhileRunning(false, false); return a.last.err }, true)
	return err
}

// audit takes a step. If the store wins a difference, the activation fails. activation.cutting is locked.
func (a *activation) audit(cut func() error, isRunning bool) (isDone bool, err error) {
	isDone, err = a.dir.Audit(cut, isRunning)
	_, isRefusal := errors.AsType[*site.Refusal](err)
	if _, differs := errors.AsType[*audit.Difference](err); differs || isRefusal {
		a.fail(err, false)
		return false, audit.ErrLater // the round goes on when the files are put back
	}
	return isDone, err
}

// auditEnded is audit while no program runs.
func (a *activation) auditEnded() (isDone bool, err error) {
	return a.audit(func() error { return a.cut(keydir.Cut{}).err }, false)
}

// auditBeforeSleep audits what takes no longer than a request may wait. The rest follows while the key sleeps. activation.cutting is locked.
func (a *activation) auditBeforeSleep() {
	a.dir.Tidy()
	a.dir.NoteWrite() // the cuts may have missed every event
	for deadline := time.Now().Add(audit.HurryMax); ; {
		isDone, err := a.auditEnded()
		if err != nil || isDone && !a.keeper.audits.Waits(keystate.Name{Slot: a.slot, Key: a.key}) || time.Now().After(deadline) {
			return
		}
	}
}

// auditAsleep takes a step for a sleeping key. activation.cutting is locked.
func (a *activation) auditAsleep(held context.Context) (err error) {
	isDone := true
	defer func() {
		if isDone || err != nil {
			a.stop()
		}
	}()
	if began := time.Now(); a.dir == nil {
		a.sleptAt = a.keeper.dirs.SleptAt(a.slot, a.key) // zero: the directory has gone since it was listed
		if version, err := a.config.Store.DirectoryVersion(a.slot, a.key); err != nil || version == 0 || a.sleptAt.IsZero() {
			a.keeper.audits.Forget(keystate.Name{Slot: a.slot, Key: a.key})
			return err
		}
		a.dir, err = a.keeper.dirs.PlaceUnverified(a.slot, a.key)
		if a.keeper.audits.Charge(began); err != nil {
			return err
		}
	}
	lasting, cancel := context.WithCancel(context.WithoutCancel(held))
	defer cancel()
	defer context.AfterFunc(a.keeper.patient, cancel)()
	a.held = lasting
	if isDone, err = a.auditEnded(); err != nil && !errors.Is(err, audit.ErrLater) && a.dir.MayChange() {
		a.fail(err, false) // the next Place must not take the files for replicated
	}
	return err
}

// keepOpen is the job of an activation for an audit.
func (a *activation) keepOpen() error {
	_ = pace.Sleep(a.stopping, auditOpenMax)
	a.cutting.Lock()
	defer a.cutting.Unlock()
	if a.isClosed = true; a.dir != nil && a.failure.Load() != nil {
		a.undo(false)
	} else if a.dir != nil {
		a.dir.Sleep()
	}
	if a.dir != nil {
		a.keeper.dirs.SetSleptAt(a.slot, a.key, a.sleptAt) // an audit is no use of the key
	}
	return nil
}

// discover has the sleeping keys audited that an earlier process or version has left unaudited, once each time that their slot arrives.
func (k *Keeper) discover(discovered map[api.Slot]bool) {
	slots, _ := k.dirs.Slots() // the sweep reports the error
	for _, slot := range slots {
		isServed := k.config.Node.Owns(slot)
		_, isUnswept := k.unswept.LoadAndDelete(slot)
		if isServed && (isUnswept || !discovered[slot]) && !k.sweepEnded(slot) {
			k.unswept.Store(slot, nil)
		}
		if isServed && !discovered[slot] {
			k.audits.Discover(slot)
			if !k.storeLastCopies(slot) {
				continue
			}
		}
		discovered[slot] = isServed
	}
}
