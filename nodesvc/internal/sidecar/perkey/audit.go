package perkey

import (
	"context"
	"errors"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/chans"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/audit"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir"
	"github.com/stead-io/stead/nodesvc/keystate"
)

// auditLifeMax is how long the directory of a sleeping key stays open for an audit. The next step opens it again.
const auditLifeMax = time.Minute

// audited is the Keeper as an audit.Keeper.
type audited struct{ *Keeper }

// Files implements audit.Keeper.
func (k audited) Files(slot api.Slot) ([]audit.File, error) { return k.dirs.Files(slot) }

// Audit implements audit.Keeper. It starts no program.
func (k audited) Audit(held context.Context, name keystate.Name) (err error) {
	k.mu.Lock()
	l := k.lives[string(name.Key)]
	if l == nil && k.awaited[string(name.Key)] == 0 {
		if l, err = k.begin(name.Key, name.Slot, (*life).keepOpen); err == nil {
			l.isAudit = true
		}
	}
	mayStep := l != nil && (l.isAudit || chans.IsClosed(l.ready))
	if k.mu.Unlock(); !mayStep {
		return errors.Join(audit.ErrLater, err)
	}
	l.cutting.Lock()
	defer l.cutting.Unlock()
	switch {
	case l.isClosed || l.failure.Load() != nil || l.stopping.Err() != nil:
		return audit.ErrLater
	case l.isAudit:
		return l.auditAsleep(held)
	}
	_, err = l.audit(func() error { l.cutWhileRunning(false, false); return l.last.err }, true)
	return err
}

// audit takes a step. If the store wins a difference, the life fails. life.cutting is locked.
func (l *life) audit(cut func() error, isRunning bool) (isDone bool, err error) {
	isDone, err = l.dir.Audit(cut, isRunning)
	_, isRefusal := errors.AsType[*keydir.Refusal](err)
	if _, differs := errors.AsType[*audit.Difference](err); differs || isRefusal {
		l.fail(err, false)
		return false, audit.ErrLater // the round goes on when the files are put back
	}
	return isDone, err
}

// auditEnded is audit while no program runs.
func (l *life) auditEnded() (isDone bool, err error) {
	return l.audit(func() error { return l.cut(keydir.Cut{}).err }, false)
}

// auditBeforeSleep audits what takes no longer than a request may wait. The rest follows while the key sleeps. life.cutting is locked.
func (l *life) auditBeforeSleep() {
	l.dir.Tidy()
	l.dir.NoteWrite() // the cuts may have missed every event
	for deadline := time.Now().Add(audit.HurryMax); time.Now().Before(deadline); {
		if isDone, err := l.auditEnded(); err != nil || isDone && !l.audits.Waits(keystate.Name{Slot: l.slot, Key: l.key}) {
			return
		}
	}
}

// auditAsleep takes a step for a sleeping key. life.cutting is locked.
func (l *life) auditAsleep(held context.Context) (err error) {
	isDone := true
	defer func() {
		if isDone || err != nil {
			l.stop()
		}
	}()
	if began := time.Now(); l.dir == nil {
		if version, err := l.config.Store.DirectoryVersion(l.slot, l.key); err != nil || version == 0 {
			l.audits.Forget(keystate.Name{Slot: l.slot, Key: l.key})
			return err
		}
		l.dir, err = l.dirs.PlaceUnverified(l.slot, l.key)
		if l.audits.Charge(began); err != nil {
			return err
		}
	}
	lasting, cancel := context.WithCancel(context.WithoutCancel(held))
	defer cancel()
	defer context.AfterFunc(l.patient, cancel)()
	l.held = lasting
	if isDone, err = l.auditEnded(); err != nil && !errors.Is(err, audit.ErrLater) && l.dir.MayChange() {
		l.fail(err, false) // the next Place must not take the files for replicated
	}
	return err
}

// keepOpen is the job of a life for an audit.
func (l *life) keepOpen() error {
	pause(l.stopping, auditLifeMax)
	l.cutting.Lock()
	defer l.cutting.Unlock()
	if l.isClosed = true; l.dir != nil && l.failure.Load() != nil {
		l.undo(false)
	} else if l.dir != nil {
		l.dir.Sleep()
	}
	return nil
}

// discover has the sleeping keys audited that an earlier process or version has left unaudited, once each time that their slot arrives.
func (k *Keeper) discover(discovered map[api.Slot]bool) {
	slots, _ := k.dirs.Slots() // the sweep reports the error
	for _, slot := range slots {
		isServed := k.config.Node.Owns(slot)
		if isServed && !discovered[slot] {
			k.audits.Discover(slot)
		}
		discovered[slot] = isServed
	}
}
