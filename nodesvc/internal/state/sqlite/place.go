package sqlite

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/ledger"
)

// wake makes the files ready for requests: it puts them in place, and checks small ones for damage. If the key is not awake
// afterwards, the caller tries again. The caller has the turn.
func (k *keyFiles) wake(held context.Context) error {
	r := k.replicator
	if err := r.config.Pattern.Check(k.slot.number, k.key, "x"); err != nil {
		return api.NewProblem(api.CodeBadKey, "%v, and the service keeps a file for each key", err)
	}
	if err := k.checkWatched(); err != nil {
		return err
	}
	if k.currentPhase() == keyUnplaced {
		if err := k.place(busyWait); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(k.list(), (*database).hasStrayDeletion) { // first it is replicated, or the database is put back
		if _, err := k.serve(r.Lasting(held), busyWait); err != nil && k.currentPhase() != keyUnplaced {
			return api.NewProblem(api.CodeServiceUnhealthy, "%v", err)
		}
	}
	if err := k.checkOrphans(); err != nil || k.currentPhase() != keyPlaced {
		return err
	}
	k.removeEmptied()
	for _, d := range k.list() {
		if err := d.wake(held); err != nil {
			return placeProblem(err)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if k.phase == keyPlaced && !slices.ContainsFunc(k.databases, (*database).isStray) {
		k.phase = keyAwake
	}
	return nil
}

func (d *database) wake(held context.Context) error {
	if e, isKnown := d.entry(); !isKnown || e.Version == 0 || d.key.currentPhase() != keyPlaced {
		return nil
	}
	if err := d.open(); errors.Is(err, fs.ErrNotExist) {
		return nil // the next round finds out why
	} else if dbdisk.IsUnreadable(err, d.path) {
		return d.refuse(held, err)
	} else if err != nil {
		return err
	}
	if d.file.Info().Size > dbfile.SmallMax {
		d.preferLog()
		d.file.Follow()
	}
	d.verifyAfterRest(held)
	if r := d.replicator; r.hasFarTooManyOpen() {
		d.rest()
	}
	return nil
}

// place makes the files equal to the replicated state, except for new commits. The caller has the turn.
func (k *keyFiles) place(wait time.Duration) error {
	r := k.replicator
	if err := k.checkOldFiles(); err != nil {
		return err
	}
	r.mu.Lock()
	unplacings := k.unplacings
	r.mu.Unlock()
	if err := k.find(); err != nil {
		return placeProblem(err)
	}
	hasChanged, failure := false, error(nil)
	for _, d := range k.list() {
		err := d.takeWrong(func(content *keystate.Database, wrong pageSet, isOutdated bool) error {
			changed, err := d.place(content, wrong, isOutdated, wait)
			if changed {
				hasChanged = true
				r.mu.Lock()
				r.caches.replaced(k.key)
				r.mu.Unlock()
			}
			return err
		})
		if err != nil { // the others may have writes to be set aside
			if failure = cmp.Or(failure, err); d.warned.isFirst(err.Error()) {
				r.logger.Error("cannot put a database in place", "path", d.path, "error", err)
			}
		} else if d.setUnsettled(false); r.hasFarTooManyOpen() {
			d.rest()
		}
	}
	if failure != nil {
		return placeProblem(failure)
	}
	if hasChanged {
		r.stats.placed.Add(1)
	}
	k.placed(unplacings, hasChanged)
	return nil
}

// placed ends a placing, and gives the key its state. unplacings is the key's count from when the placing began.
func (k *keyFiles) placed(unplacings uint64, hasChanged bool) {
	r := k.replicator
	entries := r.ledger.OfKey(k.slot.number, k.key)
	r.mu.Lock()
	defer r.mu.Unlock()
	if k.unplacings == unplacings {
		k.phase = keyPlaced
	}
	r.caches.placed(k.key, entries)
	state := uint64(0)
	for _, e := range entries {
		state = max(state, e.State)
	}
	if hasChanged && k.slot.state <= max(state, k.state) {
		k.slot.isOutdated = true
	}
	if hasChanged || state == 0 || k.state != 0 { // it was unplaced while in memory, which has ended its requests
		state = k.slot.currentState()
	}
	k.state = state
	for _, e := range entries {
		r.ledger.Update(keystate.Name{Slot: k.slot.number, Key: k.key, File: e.File}, func(e *ledger.Entry) { e.State = state })
	}
}

// checkWatched returns a problem if writes to the key's databases would have no events.
func (k *keyFiles) checkWatched() error {
	r := k.replicator
	if err := r.tree.Check(r.config.Pattern.PathOf(k.slot.number, k.key, "x")); err != nil {
		return api.NewProblem(api.CodeStateUnusable, "%v", err)
	}
	return nil
}
