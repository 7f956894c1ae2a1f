package sqlite

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/ledger"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/orphan"
)

// A deletion may be the beginning of rm -r of the whole directory, which must not reach the replicas. So it waits for those that follow it.
// It is a stray unless an unsafe request for its key explains it.
const (
	// A wave ends when no deletion has followed for a while. That is longer for several, for more than fewMax, and with strays.
	quietLone    = 5 * time.Millisecond
	quietSeveral = 25 * time.Millisecond
	quietStray   = 100 * time.Millisecond
	quietMany    = time.Second
	fewMax       = 16
	// Responses wait for the first waveWait of a wave. After waveMax it ends, because a job may never stop deleting.
	waveWait = 5 * time.Second
	waveMax  = time.Minute
)

var errDeleting = fmt.Errorf("%w, or other databases are being deleted", dbdisk.ErrBusy)

// wave is deletions that follow each other. The Replicator's lock guards it until it is over.
type wave struct {
	began, end time.Time
	strayedAt  time.Time           // zero: it has no strays
	deleted    map[string]deletion // by path
	isOver     bool
	checked    sync.Once
}

// deletion is a database that has left its path.
type deletion struct {
	name    keystate.Name
	isInUse bool // a request for its key was in the service that had entered during the wave
}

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

// isOpen reports whether the next deletion joins the wave, which may be nil.
func (w *wave) isOpen() bool {
	return w != nil && !w.isOver && time.Since(w.end) <= waveWait
}

// extend sets the end of the wave after a deletion. Those that requests explain do not keep it going for long.
func (w *wave) extend(now time.Time) {
	quiet, last := quietLone, w.began
	switch hasStrays := !w.strayedAt.IsZero(); {
	case hasStrays && len(w.deleted) > fewMax:
		quiet, last = quietMany, w.strayedAt
	case hasStrays:
		quiet, last = quietStray, w.strayedAt
	case len(w.deleted) > fewMax:
		quiet = quietStray
	case len(w.deleted) > 1:
		quiet = quietSeveral
	}
	w.end = now.Add(min(quiet, quietMany-now.Sub(last), waveMax-now.Sub(w.began)))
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
	return d.replicator.awaitEnd(context.Background(), func() *wave { return d.wave })
}

// awaitEnd returns a wave when it is over. It calls current, which may return nil, with the Replicator locked.
func (r *Replicator) awaitEnd(ctx context.Context, current func() *wave) (*wave, error) {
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
// If the request replaced those during the wave, check would take the wave for rm.
func (k *keyFiles) awaitWaveIfLast(held context.Context) error {
	r := k.replicator
	r.mu.Lock()
	w := r.wave
	hasStrays := w.isOpen() && !w.strayedAt.IsZero()
	r.mu.Unlock()
	if !hasStrays || len(r.ledger.OfKey(k.slot.number, k.key)) == 0 || r.hasSurvivor(w, k.key) {
		return nil
	}
	_, err := r.awaitEnd(held, func() *wave { return w })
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
		w.checked.Do(func() { r.check(w) })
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

// check looks at the directory after a wave with strays. If every database is gone and a request has made one again, that has kept rm
// from removing the directory: all are put back.
func (r *Replicator) check(w *wave) {
	orphans := orphan.Find(r.config.Pattern, r.matcher, func(yield func(keystate.Name, ledger.Entry) bool) {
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

// replicateDeletion deletes the database on all replicas, unless it has vanished with its directory.
func (d *database) replicateDeletion(ctx context.Context) (replicated bool, err error) {
	if stamp, err := dbfile.StampOf(d.path); err == nil && stamp.Size > 0 {
		return false, dbformat.ErrChanged // another file has taken its place
	}
	if _, replicated, err = d.send(ctx, nil, 0); err == nil {
		d.forget()
		dbfile.RemoveEmptyLog(d.path)
	}
	return replicated, err
}

// checkOrphans returns a problem if the service may write to a file of the key that is no longer the key's.
func (k *keyFiles) checkOrphans() error {
	r := k.replicator
	r.mu.Lock()
	defer r.mu.Unlock()
	r.orphans = slices.DeleteFunc(r.orphans, func(o orphan.Database) bool { return o.Key == string(k.key) && !o.IsOpen() })
	if i := slices.IndexFunc(r.orphans, func(o orphan.Database) bool { return o.Key == string(k.key) }); i >= 0 {
		return api.NewProblem(api.CodeStateUnusable, "%s has vanished, and is still open as %s; restart the service",
			r.orphans[i].Path, r.orphans[i].Descriptor)
	}
	return nil
}
