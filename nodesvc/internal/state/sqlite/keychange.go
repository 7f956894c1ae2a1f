package sqlite

import (
	"context"
	"os"
	"path/filepath"
	"slices"

	"github.com/stead-io/stead/api"
)

// AroundKeyChange calls replace, which replaces or deletes all of a key in the store, and then makes the key's files equal to that. The
// service's last commits are replicated before. The caller holds the slot, and keeps the key's requests out. replace must not return
// while a record of it may still be applied. What a job writes meanwhile is set aside.
func (r *Replicator) AroundKeyChange(held context.Context, slot api.Slot, key []byte, replace func() error) error {
	if r.config.Pattern.Check(slot, key, "x") != nil {
		return replace() // the key has no databases
	}
	k := r.useKey(slot, key)
	defer k.release()
	if !k.turn.await(held) {
		return api.NewProblem(api.CodeSlotMoving, "the key's databases are in use; nothing was changed")
	}
	defer k.turn.end()
	r.tree.Verify()
	r.noteEarly()
	if _, err := k.serve(r.Lasting(held), busyWait); api.CodeOf(err) == api.CodeStateUnusable {
		return err
	} else if err != nil {
		return api.NewProblem(api.CodeServiceUnhealthy, "nothing was changed, because the key's last writes are not replicated: %v", err)
	}
	k.forgetIfNew()
	err := replace()
	r.mu.Lock()
	if err == nil { // the key gets a new state also if only its other files have changed
		delete(r.refused, string(key))
		k.invalidate(errUndone())
	}
	r.mu.Unlock()
	if k.currentPhase() == keyUnplaced {
		k.placeAfterChange(held)
	}
	return err
}

// placeAfterChange leaves errors to later rounds. No request finds the former files meanwhile.
func (k *keyFiles) placeAfterChange(held context.Context) {
	r := k.replicator
	r.tree.Drain()
	if _, err := k.serve(r.Lasting(held), busyWait); err != nil {
		return
	}
	k.rest()
	if stored, err := r.config.Store.Files(k.slot.number, k.key); err != nil || len(stored) > 0 {
		return
	}
	for path := r.config.Pattern.PathOf(k.slot.number, k.key, "x"); r.matcher.IsOfKey(path) && os.Remove(filepath.Dir(path)) == nil; {
		path = filepath.Dir(path)
	}
}

// CheckKey returns a problem if a key cannot have databases.
func (r *Replicator) CheckKey(slot api.Slot, key []byte) error {
	if err := r.config.Pattern.Check(slot, key, "x"); err != nil {
		return api.NewProblem(api.CodeBadKey, "%v; the service's databases are %s", err, r.config.Pattern)
	}
	return nil
}

// isEmptied reports whether the store has no such database, and its file was emptied instead of removed because the service had it open.
func (d *database) isEmptied() bool {
	e, isKnown := d.entry()
	return isKnown && e.Version == 0 && e.Mark.Sum != 0 && !e.IsOffered
}

// removeEmptied removes the emptied files that the service has closed by now. Some services create their tables only with the file. The
// caller has the turn.
func (k *keyFiles) removeEmptied() {
	r := k.replicator
	r.mu.Lock()
	isQuiet := len(k.visits) == 0 && k.phase != keyUnplaced
	r.mu.Unlock()
	for _, d := range k.list() {
		if isQuiet && d.isEmptied() && d.open() == nil && !d.file.IsOpenElsewhere() {
			if changes, err := d.file.Changes(0); err == nil && (changes == nil || changes.IsSame()) {
				_ = d.restore(nil, pageSet{all: true}, 0) // the next request tries again
			}
		}
	}
	k.hasEmptied.Store(slices.ContainsFunc(k.list(), (*database).isEmptied))
}

// FoundEmptied reports whether the service has kept a database of the key open since it was emptied, and has not written it again.
func (v *Visit) FoundEmptied() bool {
	return v.foundEmptied && slices.ContainsFunc(v.files.list(), (*database).isEmptied)
}
