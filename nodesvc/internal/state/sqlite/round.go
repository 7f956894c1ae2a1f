package sqlite

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
)

const (
	// busyWait is how long a request waits for transactions of the service that are in the way. SQLite's own users usually wait for 5 s.
	busyWait = 5 * time.Second
	// backgroundWait is how long other rounds do. Responses of all keys may be waiting for them.
	backgroundWait = time.Second
	// holdWait is how long a round waits for a slot that is changing hands, and for the node that is to take a new database.
	holdWait = 5 * time.Second
	// delayMax is how long writes may wait for a round that succeeds before the operator is told.
	delayMax = 15 * time.Second
)

// round is a replication for which responses wait.
type round struct {
	done       chan struct{} // closed when the others are set
	replicated bool          // so the replicas have confirmed that the node serves the key
	err        error
}

// awaitRound returns the error of a round. The first response that gets the turn runs it for all.
func (k *keyFiles) awaitRound(ctx context.Context, own *round) error {
	select {
	case <-own.done:
		return own.err
	case k.turn <- struct{}{}:
	}
	defer k.turn.end()
	select {
	case <-own.done: // by another request, before this one got the turn
		return own.err
	default:
	}
	r := k.replicator
	r.mu.Lock()
	k.nextRound = nil
	r.mu.Unlock()
	defer close(own.done)
	own.replicated, own.err = k.serve(ctx, busyWait)
	return own.err
}

// runRound runs a round for which no request holds the slot.
func (k *keyFiles) runRound(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, holdWait)
	defer cancel()
	for k.tryRound(ctx) {
	}
}

// tryRound is runRound. It returns true if the slot has arrived meanwhile, so that it has to be called again.
func (k *keyFiles) tryRound(ctx context.Context) (hasArrived bool) {
	r := k.replicator
	// Not with the turn: the slot may be about to be handed over, which waits for those who have it.
	err := r.node.HoldSlot(ctx, k.key, func(held context.Context) {
		k.turn.take()
		defer k.turn.end()
		_, _ = k.serve(r.Lasting(held), backgroundWait) // it tells those whom an error concerns
	})
	if err == nil {
		return false
	}
	k.turn.take()
	defer k.turn.end()
	c := k.takeChange()
	again := true
	if api.CodeOf(err) == api.CodeNotOwner {
		if again, hasArrived = k.divert(ctx, c); hasArrived && ctx.Err() == nil {
			k.returnChange()
			return true
		}
	}
	if hasArrived || api.CodeOf(err) != api.CodeNotOwner {
		k.delayed(c, err)
	}
	k.endChange(again)
	return false
}

// serve runs a round for a key whose slot is held: it replicates what the service has committed, and reports whether there was
// anything. The caller has the turn.
func (k *keyFiles) serve(ctx context.Context, wait time.Duration) (replicated bool, err error) {
	r := k.replicator
	c, again := k.takeChange(), false
	defer func() { k.endChange(again) }()
	if err := k.checkWatched(); err != nil {
		return false, err
	}
	if k.currentPhase() == keyUnplaced {
		if isLeftAlone, err := k.leavesAlone(c); isLeftAlone || err != nil {
			return false, err
		}
		if err := k.place(wait); err != nil {
			again = true
			k.delayed(c, err)
			return false, err
		}
	}
	for _, d := range k.list() {
		changed, err := d.replicate(ctx, c, wait)
		if changed {
			replicated = true
			k.committed(c)
		}
		if err != nil {
			again = true
			return replicated, k.failed(d, c, err)
		}
		if again = again || d.file != nil && d.file.IsWriting(); r.hasFarTooManyOpen() {
			d.rest() // the key has very many databases
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	k.slot.watchHandover(k.key)
	return replicated, nil
}

// delayed tells of writes that are left to a later round: the requests that may have made them, and the operator. A file that
// is still being written, or a job that no response may depend on, gets some time.
func (k *keyFiles) delayed(c *change, cause error) {
	if !c.hasWrites {
		return
	}
	isBusy := errors.Is(cause, dbdisk.ErrBusy)
	if !isBusy || errors.Is(cause, errDeleting) {
		k.replicator.crossWrites.Delay(k.lastWrites(), k.errPending(cause))
	}
	isUrgent := !isBusy && c.isCrowded // no client is told the file's name then
	isDue := isUrgent || time.Since(c.began) >= delayMax
	if !c.isAwaited || !isDue {
		return
	}
	for _, d := range k.list() {
		events, covered := d.eventsSoFar(), d.covered
		hasUnclaimed := events.unanswered != covered.unanswered || events.doubtful != covered.doubtful
		if hasUnclaimed && d.warned.isFirst(warnedOfDelay) {
			k.replicator.warner.inPlace(d.path, "it has writes that are not replicated yet: "+cause.Error(),
				"the sidecar tries again; keep this node running until this warning has ended")
		}
	}
}

// leavesAlone reports whether the key has an old file, or only foreign ones that no request has asked for. They stay as they are, for
// stead import.
func (k *keyFiles) leavesAlone(c *change) (bool, error) {
	r := k.replicator
	if k.checkOldFiles() != nil {
		for _, d := range k.list() {
			d.leaveForeign(c)
		}
		return true, nil
	}
	r.mu.Lock()
	mayStay := len(r.foreign[string(k.key)]) > 0 && len(k.visits) == 0
	r.mu.Unlock()
	if !mayStay {
		return false, nil
	}
	stored, err := r.config.Store.Files(k.slot.number, k.key)
	if err != nil || len(stored) > 0 || slices.ContainsFunc(k.list(), func(d *database) bool { return !d.isForeign() }) {
		return false, err
	}
	for _, d := range k.list() {
		d.leaveForeign(c)
	}
	return true, nil
}

func (k *keyFiles) committed(c *change) {
	r := k.replicator
	r.mu.Lock()
	defer r.mu.Unlock()
	k.commits++
	k.lastWrite = time.Now()
	r.crossesKeys = r.crossesKeys || c.isCrossing
	r.crossWrites.Stored(c.writes)
}

// failed decides what becomes of changes that were not replicated, and returns the error for the requests that wait for them. Usually
// they are undone. Those of a job, which could not be told, wait for the replicas instead, and so does a transaction that is still open.
func (k *keyFiles) failed(d *database, c *change, err error) error {
	r := k.replicator
	var problem *api.Problem
	mayPass := errors.As(err, &problem) && problem.Retryable() && problem.Code != api.CodeWriteUndone && k.slot.isServed()
	if errors.Is(err, dbdisk.ErrBusy) || mayPass && slices.ContainsFunc(k.list(), (*database).hasWritesOfJob) {
		if errors.Is(err, dbdisk.ErrBusy) && d.file != nil && d.activity.Quiet() > busyWait {
			err = cmp.Or(d.file.KeptLocked(), err)
		}
		k.delayed(c, err)
		return k.errPending(err)
	}
	r.stats.undone.Add(1)
	problem = undoneProblem(err)
	if err == errVanished {
		if _, isKnown := d.entry(); isKnown { // otherwise its directory has
			r.warnLost(d.path, "it has vanished, and is put back")
		}
	} else if api.CodeOf(err) == "" && !errors.Is(err, dbformat.ErrDamaged) {
		r.logger.Error("cannot replicate a database", "path", d.path, "error", err)
	}
	for _, other := range k.list() {
		if other == d {
			other.refusal = err
		} else if other.refusal == nil && (k.isAnswering() || other.mayHaveWrites()) { // otherwise what a job writes next is kept
			other.refusal = errUndone()
		}
	}
	k.undo(d, problem)
	return errUndone()
}

// undo fails the requests that may have written to the key, and has its files put back.
func (k *keyFiles) undo(d *database, problem *api.Problem) {
	r := k.replicator
	e, _ := d.entry()
	r.mu.Lock()
	for v := range k.visits {
		if v.entered < k.lastEvent() || problem.Code != api.CodeStateUnusable { // the others have found damage, not caused it
			v.fail(problem)
		}
	}
	if problem.Code == api.CodeOutcomeUnknown {
		k.commits++
	}
	if problem.Code == api.CodeStateUnusable && e.Version == 0 && len(k.visits) > 0 && !r.config.Pattern.HasFiles() && errors.Is(d.refusal, dbformat.ErrEncrypted) {
		_, isRepeated := r.refused[string(k.key)]
		r.refused[string(k.key)] = refusal{problem, isRepeated, time.Now().Add(refusalTime)}
	}
	k.invalidate(errUndone())
	r.mu.Unlock()
	if problem.Retryable() { // what the request has written to its own key is not undone
		problem = api.NewProblem(api.CodeOutcomeUnknown, "what was written to %s could not be replicated: %s", d.path, problem.Detail)
	}
	k.lose(problem)
}

// finishKeys runs the last round of every key, and closes the files. Writes that remain are set aside.
func (r *Replicator) finishKeys() {
	r.tree.Drain()
	r.noteEarly()
	r.reportUnmatched()
	ctx, cancel := context.WithTimeout(r.waiting, holdWait)
	defer cancel()
	for _, k := range r.keysInMemory() {
		r.mu.Lock()
		k.users++
		isChanged := k.change != nil
		r.mu.Unlock()
		if isChanged {
			k.runRound(ctx)
		}
		k.turn.take()
		for _, d := range k.list() {
			if d.rest(); !d.isUntouched() && !d.isForeign() {
				_ = d.dismiss(dismissal{reason: reasonStopped, isLast: true}) // it logs errors, and the next process finds the file changed
			}
			d.rest()
			d.close()
		}
		k.turn.end()
	}
	for path := range r.early {
		r.warner.inPlace(path, "it was written, and the sidecar stopped before it knew the cluster", remedyImport)
	}
}
