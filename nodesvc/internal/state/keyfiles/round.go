package keyfiles

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"os"
	"path/filepath"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
)

const (
	// holdWait is how long a round waits for a slot that is changing hands.
	holdWait = 5 * time.Second
	// delayMax is how long writes may wait for a round that succeeds before the operator is told.
	delayMax = 15 * time.Second
	// retryPause is the time between a round that has failed and the next one in the background.
	retryPause = time.Second
	// restShare: after a round, the next one in the background waits so many times as long. Each reads all of a file that grows.
	restShare = 4
	// attemptsMax is how often a round begins again because the service has replaced the whole directory.
	attemptsMax = 3

	reasonElsewhere = "it was written while another node served its key"
)

// work runs a round for which no request holds the slot. It returns an error if writes are not replicated.
func (k *key) work() (err error) {
	ctx, cancel := context.WithTimeout(k.keeper.patient, holdWait)
	defer cancel()
	// Not with the turn: the slot may be about to be handed over, which waits for those who have it.
	holdErr := k.keeper.node.HoldSlot(ctx, []byte(k.name), func(held context.Context) {
		k.turn.Lock()
		defer k.turn.Unlock()
		err = k.serveIn(held, &hurry{key: k})
	})
	if holdErr == nil {
		return err
	}
	k.turn.Lock()
	defer k.turn.Unlock()
	if api.CodeOf(holdErr) == api.CodeNotOwner && k.hasLeft() {
		return k.round(new(hurry), k.divert)
	}
	return k.round(new(hurry), func(change) error { return holdErr })
}

// hasLeft reports whether another node serves the key. A node that may yet be refused changes no files for that reason.
func (k *key) hasLeft() bool {
	return k.keeper.node.IsRegistered() && localdirs.HasLeft(k.keeper.node, k.slot())
}

// serve runs a round that replicates what the service has changed. The caller has the turn, and holds the slot.
func (k *key) serve(held context.Context) error { return k.serveIn(held, new(hurry)) }

// serveIn is serve for a round that may get into a hurry.
func (k *key) serveIn(held context.Context, h *hurry) error {
	return k.round(h, func(c change) (err error) {
		before := k.placings
		for range attemptsMax {
			if err = k.wake(k.replicateFunc(held), false); err == nil && k.dir != nil {
				err = k.cut(held, dirstore.Origin{}, h)
			}
			if !errors.Is(err, keydir.ErrReplaced) && !errors.Is(err, localdirs.ErrOutdated) {
				break
			}
		}
		if err == nil && c.isService && k.placings != before {
			return k.errSetAside("the directory did not have the key's latest files")
		}
		return err
	})
}

// round runs a round, and returns the problem for those who wait for it. Changes that have failed stay for the next one.
func (k *key) round(h *hurry, run func(change) error) error {
	k.keeper.tree.Verify()
	k.keeper.mu.Lock()
	c, began := k.change, time.Now()
	k.change, k.running, k.isInRound = change{paths: c.paths}, c, true
	k.begun++
	k.keeper.mu.Unlock()
	var err error
	if !k.isOtherFile() {
		err = run(c)
	}
	if refusal, isRefusal := errors.AsType[*localdirs.Refusal](err); isRefusal && k.dir != nil {
		err = k.refuse(refusal)
	}
	if errors.Is(err, keydir.ErrHurried) || err == nil && h.mayLackNeeded() {
		k.returnChange()
		return k.problemOf(keydir.ErrHurried)
	}
	isLost := api.CodeOf(err) == api.CodeStateUnusable // nothing is left to do
	if err == nil || isLost {
		k.resolveWarning()
	} else if c.exists() {
		k.warnOfDelay(c, err)
	}
	problem := k.problemOf(err)
	if !h.hasLeftOut || isLost {
		k.whole, k.served = k.begun, problem // begun changes only with the turn
	}
	k.endRound(began, problem, err != nil && !isLost, h.hasLeftOut)
	return problem
}

// endRound tells the responses of other keys that wait for the round, and leaves to the next round what this one has not done.
func (k *key) endRound(began time.Time, problem error, hasFailed, hasLeftOut bool) {
	k.keeper.mu.Lock()
	defer k.keeper.mu.Unlock()
	k.running.closed.end(k.keeper.crossWrites, problem, hasFailed)
	c := k.running
	k.nextRound = time.Now().Add(restShare * time.Since(began))
	if hasFailed && c.exists() {
		k.change.add(c)
		k.nextRound = time.Now().Add(retryPause)
	} else if hasLeftOut {
		k.change.add(change{since: cmp.Or(c.since, began), isService: c.isService, hasWrites: true})
	}
	k.running, k.isInRound = change{}, false
	k.hasStray = k.hasStray && k.change.exists()
	if k.change.closed.last == 0 {
		delete(k.keeper.withClosed, k)
	}
}

// returnChange ends a round that has to be repeated. Those who wait for it wait for the next one.
func (k *key) returnChange() {
	k.keeper.mu.Lock()
	defer k.keeper.mu.Unlock()
	k.running.since = cmp.Or(k.running.since, time.Now())
	k.change.add(k.running)
	k.running, k.isInRound = change{}, false
}

func (k *key) cut(held context.Context, origin dirstore.Origin, h *hurry) error {
	var sender dirstore.Sender
	defer sender.Close() // only a cut that has failed leaves an update open
	how := keydir.Cut{Program: keydir.Service{}, Origin: origin, Witness: k.witness, Loses: k.remember}
	if h.key != nil {
		how.Hurry = h
	}
	how.LeavesHalves = !k.needsHalves()
	how.KeepsAttributes = k.keeper.node.Level() >= api.AttributesLevel
	how.Shrinks = func() { held = fulldisk.Freeing(held) }
	how.Replicate = func(records [][]byte) error { return k.replicateBy(held, &sender)(records) }
	began := time.Now()
	_, err := k.dir.Cut(how)
	if errors.Is(err, localdirs.ErrOutdated) { // the replicas have lost nothing
		k.keeper.lastDeleted.forget(func(f deletedFile) bool { return f.key == k.name && f.at.After(began) })
	}
	if err != nil {
		return err
	}
	mayChange := k.dir.MayCommit() || k.dir.HasHalves()
	k.keeper.mu.Lock()
	defer k.keeper.mu.Unlock()
	k.notePlaced()
	k.loseTruncated()
	if mayChange {
		k.change.add(change{since: time.Now(), hasWrites: true})
	}
	return nil
}

// replicateFunc returns a function that replicates the deletion of the key's directory, unless that has vanished with the root.
func (k *key) replicateFunc(held context.Context) func([][]byte) error {
	return k.replicateBy(fulldisk.Freeing(held), new(dirstore.Sender))
}

// replicateBy is replicateFunc for any records, which may be only staged.
func (k *key) replicateBy(held context.Context, sender *dirstore.Sender) func([][]byte) error {
	update := func(records iter.Seq2[[]byte, error]) error {
		ctx, cancel := k.keeper.lasting(held)
		defer cancel()
		return k.keeper.node.UpdateParts(ctx, []byte(k.name), k.keeper.config.Store.Stamped(k.slot(), []byte(k.name), records))
	}
	return func(records [][]byte) error {
		k.awaitQuiet(ownWaitMax)
		k.keeper.mu.Lock()
		if k.root != k.keeper.rootsLost {
			k.keeper.mu.Unlock()
			return localdirs.ErrOutdated
		}
		k.commits++
		k.lastWrite = time.Now()
		k.keeper.mu.Unlock()
		return sender.Send(records, update)
	}
}

// refuse sets aside what the replicas do not have of a directory that cannot be replicated.
func (k *key) refuse(refusal *localdirs.Refusal) error {
	problem := k.problemOf(refusal)
	k.keeper.config.Logger.Warn("a file cannot be replicated, so its key's last writes to files are set aside", "key", k.name,
		"path", filepath.Join(k.path, refusal.Path), "reason", refusal.Reason)
	k.keeper.mu.Lock()
	k.failVisits(problem)
	k.keeper.mu.Unlock()
	if err := k.clean(problem.Error()); err != nil {
		return err
	}
	return problem
}

// divert is the round of a key that another node serves.
func (k *key) divert(c change) error {
	if _, err := os.Lstat(k.path); err != nil && !k.keeper.dirs.Placer.WasPlaced(k.slot(), []byte(k.name)) {
		return nil
	}
	if err := k.clean(reasonElsewhere); err != nil || !c.isService {
		return err
	}
	return k.errSetAside("another node serves its key")
}

// problemOf returns what a client is told of a round's error. The writes are not undone, so none says that the request had no effect.
func (k *key) problemOf(err error) error {
	refusal, isRefusal := errors.AsType[*localdirs.Refusal](err)
	switch {
	case err == nil || api.CodeOf(err) == api.CodeStateUnusable:
		return err
	case isRefusal && !keydir.IsFull(err):
		return api.NewProblem(api.CodeStateUnusable, "%s cannot be replicated: %v", filepath.Join(k.path, refusal.Path), refusal.Reason)
	default:
		return api.NewProblem(api.CodeOutcomeUnknown, "what was written to the key's files is not replicated yet: %v", err)
	}
}
