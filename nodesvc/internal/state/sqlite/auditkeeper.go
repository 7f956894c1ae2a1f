package sqlite

import (
	"context"
	"errors"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// audited is the Replicator as an audit.Keeper.
type audited struct{ replicator *Replicator }

// Files implements audit.Keeper.
func (a audited) Files(slot api.Slot) (files []audit.File, _ error) {
	r := a.replicator
	for _, key := range r.ledger.Keys(slot) {
		for _, e := range r.ledger.OfKey(slot, []byte(key)) {
			files = append(files, audit.File{Name: keystate.Name{Slot: slot, Key: []byte(key), File: e.File}, Standing: e.Standing})
		}
	}
	return files, nil
}

// Audit implements audit.Keeper. The files of a key that is not in use are closed afterwards.
func (a audited) Audit(held context.Context, name keystate.Name) error {
	r := a.replicator
	k := r.useKey(name.Slot, name.Key)
	defer k.release()
	k.turn.take()
	defer k.turn.end()
	if k.currentPhase() == keyUnplaced {
		if _, err := k.serve(r.Lasting(held), backgroundWait); err != nil {
			return err
		}
	}
	r.mu.Lock()
	d := k.add(name.File)
	r.mu.Unlock()
	if _, isKnown := d.entry(); !isKnown || d.isLocal {
		r.audits.Forget(name)
		return nil
	}
	isDone, err := d.audit(held)
	r.mu.Lock()
	isRoundDue := k.change != nil
	r.mu.Unlock()
	if errors.Is(err, audit.ErrLater) && !isRoundDue { // as after a write without an event
		_, _ = k.serve(r.Lasting(held), 0) // it tells those whom an error concerns
	} else if isDone && k.currentPhase() == keyPlaced {
		k.rest()
	}
	return err
}
