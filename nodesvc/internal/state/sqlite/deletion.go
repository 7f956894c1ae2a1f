package sqlite

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/ledger"
)

// noteDeletion adds a database that the store has to the wave. The Replicator is locked.
func (d *database) noteDeletion() {
	r, k, now := d.replicator, d.key, time.Now()
	if !r.wave.isOpen() {
		r.wave = &wave{began: now, deleted: make(map[string]deletion)}
	}
	w := r.wave
	if k.changing > 0 && !w.strayedAt.IsZero() && now.Sub(w.began) > waveWait { // a job must not hold up the keys of others
		w = &wave{began: now, strayedAt: now, deleted: make(map[string]deletion)}
	}
	d.wave, w.deleted[d.path] = w, deletion{d.name, k.answering > 0 && k.lastEntered.After(w.began)}
	if k.changing == 0 {
		w.strayedAt = now
	}
	if w.extend(now); !w.strayedAt.IsZero() && k.phase == keyAwake { // the next request would make another file
		k.phase = keyPlaced
	}
}

// hasStrayDeletion reports whether the file has gone in a wave with strays, and no round has decided about that yet.
func (d *database) hasStrayDeletion() bool {
	d.replicator.mu.Lock()
	defer d.replicator.mu.Unlock()
	return d.isStray()
}

// isStray is hasStrayDeletion with the Replicator locked. The caller has the turn.
func (d *database) isStray() bool {
	return d.events.deletions != d.covered.deletions && d.wave != nil && !d.wave.strayedAt.IsZero()
}

// awaitWave returns the wave of the database's deletion when that is over, or nil if the sidecar has removed the file.
func (d *database) awaitWave() (*wave, error) {
	return d.replicator.awaitWaveEnd(context.Background(), func() *wave { return d.wave })
}

// awaitWaveEnd returns a wave when it is over. It calls current, which may return nil, with the Replicator locked.
func (r *Replicator) awaitWaveEnd(ctx context.Context, current func() *wave) (*wave, error) {
	for {
		r.tree.Verify()
		r.mu.Lock()
		w, rest := current(), time.Duration(0)
		if w != nil && !w.isOver {
			rest = time.Until(w.end)
			w.isOver = rest <= 0
		}
		r.mu.Unlock()
		if rest <= 0 {
			return w, nil
		} else if time.Since(w.began) > waveWait {
			return nil, errDeleting
		}
		select {
		case <-time.After(min(rest, quietStray)):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// awaitWaveIfLast keeps a request out of the service while a wave with strays has left only the databases of its key.
// If the request replaced those during the wave, checkWave would take the wave for rm.
func (k *keyFiles) awaitWaveIfLast(held context.Context) error {
	r := k.replicator
	r.mu.Lock()
	w := r.wave
	hasStrays := w.isOpen() && !w.strayedAt.IsZero()
	r.mu.Unlock()
	if !hasStrays || len(r.ledger.OfKey(k.slot.number, k.key)) == 0 || r.hasSurvivor(w, k.key) {
		return nil
	}
	_, err := r.awaitWaveEnd(held, func() *wave { return w })
	if err == nil || errors.Is(err, errDeleting) { // a wave that goes on is no reason to refuse the request
		return nil
	}
	return api.NewProblem(api.CodeSlotMoving, "the service is deleting other databases of this node")
}

// hasSurvivor reports whether the node serves a database that the store has, and that a wave has not deleted.
// The databases of exceptKey, which may be nil, do not count.
func (r *Replicator) hasSurvivor(w *wave, exceptKey []byte) bool {
	for name, e := range r.ledger.All() {
		_, isServed := r.node.Epoch(name.Slot)
		if !isServed || e.Version == 0 || bytes.Equal(name.Key, exceptKey) {
			continue
		}
		r.mu.Lock()
		_, isDeleted := w.deleted[r.config.Pattern.PathOf(name.Slot, name.Key, name.File)]
		r.mu.Unlock()
		if !isDeleted {
			return true
		}
	}
	return false
}

// judgeDeletion decides about a database that has left its path, whether or not another file has taken its place. The error is
// errVanished if it has to be put back. Otherwise the deletion is the service's own.
func (d *database) judgeDeletion() error {
	r := d.replicator
	w, err := d.awaitWave()
	if err != nil {
		return err
	}
	isStray := w != nil && !w.strayedAt.IsZero()
	if isStray {
		w.checked.Do(func() { r.checkWave(w) })
	}
	if d.key.currentPhase() == keyUnplaced {
		return errVanished
	}
	if !isStray {
		return nil
	}
	stamp, err := dbfile.StampOf(d.path)
	isOpenedAgain := err == nil && stamp.Size == 0
	if isOpenedAgain || d.key.checkOrphans() != nil { // the service still uses it
		return errVanished
	}
	return nil
}

// checkWave looks at the directory after a wave with strays. If every database is gone and a request has made one again, that has kept rm
// from removing the directory: all are put back.
func (r *Replicator) checkWave(w *wave) {
	orphans := findOrphans(r.config.Pattern, r.matcher, func(yield func(keystate.Name, ledger.Entry) bool) {
		for _, deleted := range w.deleted {
			if e, isKnown := r.ledger.Get(deleted.name); isKnown && !yield(deleted.name, e) {
				return
			}
		}
	})
	isLoss := len(w.deleted) > 1 && slices.ContainsFunc(slices.Collect(maps.Keys(w.deleted)), func(path string) bool {
		stamp, err := dbfile.StampOf(path)
		return err == nil && (stamp.Size == 0 || w.deleted[path].isInUse)
	})
	isLoss = isLoss && !r.hasSurvivor(w, nil)
	if isLoss {
		r.rootLost()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.orphans = append(r.orphans, orphans...)
	if isLoss && r.keyless != nil { // rootLost fails the requests with keys
		for v := range r.keyless.visits {
			v.fail(api.NewProblem(api.CodeOutcomeUnknown, "all databases of this node were deleted while others used them, and are put back"))
		}
	}
}

// rootLost has all databases put back: the service has not deleted them.
func (r *Replicator) rootLost() {
	r.logger.Error("the directory of the databases was removed or replaced; they are put back. Restart the service if it keeps connections open",
		"path", r.config.Pattern.Root())
	r.warnLost(r.config.Pattern.Root(), "the directory of the databases has vanished, and they are put back")
	orphans := findOrphans(r.config.Pattern, r.matcher, r.ledger.All())
	for name := range r.ledger.All() {
		r.ledger.Remove(name)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.orphans = append(r.orphans, orphans...)
	clear(r.foreign)
	for _, s := range r.slots {
		s.replaced()
	}
}

// checkOrphans returns a problem if the service may write to a file of the key that is no longer the key's.
func (k *keyFiles) checkOrphans() error {
	r := k.replicator
	r.mu.Lock()
	defer r.mu.Unlock()
	r.orphans = slices.DeleteFunc(r.orphans, func(o orphan) bool { return o.key == string(k.key) && !o.isOpen() })
	if i := slices.IndexFunc(r.orphans, func(o orphan) bool { return o.key == string(k.key) }); i >= 0 {
		return api.NewProblem(api.CodeStateUnusable, "%s has vanished, and is still open as %s; restart the service",
			r.orphans[i].path, r.orphans[i].descriptor)
	}
	return nil
}
