package keyfiles

import (
	"cmp"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/dirwatch"
)

func (k *key) pending() change {
	k.keeper.mu.Lock()
	defer k.keeper.mu.Unlock()
	return k.change
}

// noteEvent records an event of a path in the key's directory. The Keeper is locked.
func (k *key) noteEvent(path string, op dirwatch.Op) {
	isRemoval := op == dirwatch.Removed || op == dirwatch.DirectoryMoved
	if k.isPlacing && op != dirwatch.Closed { // a placement writes its files elsewhere, and renames them
		k.change.add(change{since: time.Now()})
		return
	}
	k.witness.Note(cmp.Or(path, "."), op)
	k.change.add(change{since: time.Now(), isService: true, hasWrites: !isRemoval})
	isClaimed := k.isClaimed()
	if !isRemoval {
		k.hasStray = false
	} else if !isClaimed && !k.change.hasWrites {
		k.noteStray()
	}
	if !isRemoval && !k.isAwake && len(k.change.paths) < pathsMax && path != "" && path != "." {
		if k.change.paths == nil {
			k.change.paths = make(map[string]bool)
		}
		k.change.paths[path] = true
	}
	k.noteForOthers(path, op, isClaimed)
}

// isClaimed reports whether a request of the key may be changing its files. The Keeper is locked.
func (k *key) isClaimed() bool {
	for v := range k.visits {
		if v.mayWrite() {
			return true
		}
	}
	return false
}

// checkWriters returns a problem if a request in the service may have lost files, to which its rows would refer.
func (k *key) checkWriters() error {
	k.keeper.mu.Lock()
	defer k.keeper.mu.Unlock()
	for v := range k.visits {
		switch {
		case v.failure == nil || !v.mayWrite():
		case api.CodeOf(v.failure) == api.CodeStateUnusable:
			return v.failure
		default:
			return api.NewProblem(api.CodeWriteUndone, "the key's files were put back to what all replicas have")
		}
	}
	return nil
}

// failVisits fails the requests that are in the service. The Keeper is locked.
func (k *key) failVisits(problem error) {
	for v := range k.visits {
		if v.failure == nil {
			v.failure = problem
			close(v.undone)
		}
	}
}

// queue reports whether the key is due for a round or a rest. The Keeper is locked.
func (k *key) queue() bool {
	now, c := time.Now(), k.change
	isDue := k.isAwake && len(k.visits) == 0 && now.Sub(k.lastUsed) > idleAfter
	if c.exists() {
		mayLoseRoot := k.hasStray && k.keeper.config.RemovalClock().Sub(k.keeper.lastRemoved) < removalQuiet && now.Sub(c.since) < removalWaitMax
		isDue = now.After(k.nextRound) && !mayLoseRoot && !k.isAwaited()
	}
	if k.isQueued || !isDue {
		return false
	}
	k.isQueued = true
	return true
}

// isAwaited reports whether a response is about to run the key's round, and to get its result. The Keeper is locked.
func (k *key) isAwaited() bool {
	const answerWait = time.Second
	for v := range k.visits {
		if v.isAnswering && time.Since(k.change.since) < answerWait {
			return true
		}
	}
	return false
}
