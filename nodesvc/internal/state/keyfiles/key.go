package keyfiles

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
)

// key is a key that is in use, changed or awake. It runs the key's rounds, one at a time.
type key struct {
	shared     *shared
	roster     *roster
	name, path string
	witness    *witness
	activity   activity // the roster's lock guards it

	turn    sync.Mutex // for work on the directory
	dir     directory
	warning warning
	served  error // the result of the last round
}

func newKey(name string, shared *shared, roster *roster) *key {
	k := &key{shared: shared, roster: roster, name: name, path: shared.config.Pattern.path(name)}
	k.witness = newWitness(func() { shared.tree.Drain() })
	k.activity = activity{shared: shared, roster: roster, name: name, witness: k.witness, visits: make(map[*visit]bool)}
	k.dir = directory{shared: shared, roster: roster, name: name, path: k.path, witness: k.witness, activity: &k.activity}
	k.warning = warning{shared: shared, path: k.path}
	return k
}

// release ends a use. The caller does not have the turn.
func (k *key) release() {
	k.roster.mu.Lock()
	isInTheWay := k.activity.users == 1 && k.activity.isAwake && k.roster.awake > k.roster.awakeMax
	k.roster.mu.Unlock()
	if isInTheWay {
		k.rest()
	}
	k.roster.mu.Lock()
	defer k.roster.mu.Unlock()
	if k.activity.users--; k.activity.users == 0 && !k.activity.isAwake && !k.activity.change.exists() {
		delete(k.roster.keys, k.name)
	}
}

// rest closes the directory, unless the key is in use or has changes. A key that has never had files leaves nothing behind.
func (k *key) rest() {
	if !k.turn.TryLock() {
		return
	}
	defer k.turn.Unlock()
	k.shared.tree.Drain()
	k.roster.mu.Lock()
	isIdle := k.activity.isAwake && len(k.activity.visits) == 0 && !k.activity.change.exists()
	if isIdle { // from now on, events record their paths
		k.activity.isAwake = false
		k.roster.awake--
	}
	k.roster.mu.Unlock()
	if !isIdle {
		return
	}
	dir := k.dir.open
	if k.dir.open = nil; dir.Version() != 0 {
		dir.Sleep()
		return
	}
	dir.Close()
	for path := k.path; k.dir.isMade && path != k.shared.config.Pattern.root && os.Remove(path) == nil; {
		path = filepath.Dir(path)
	}
	k.roster.mu.Lock()
	delete(k.roster.placed, k.name)
	k.roster.mu.Unlock()
	_ = k.shared.dirs.Placer.Forget(k.dir.slot(), []byte(k.name)) // the stamps of no files do no harm
}

// admit has the directory in place for a request. The caller has the turn.
func (k *key) admit(held context.Context) error {
	err := k.dir.wake(k.replicateFunc(held), true)
	if errors.Is(err, localdirs.ErrOutdated) {
		err = k.dir.wake(k.replicateFunc(held), true)
	}
	_, isRefusal := errors.AsType[*localdirs.Refusal](err)
	switch {
	case err == nil:
		if err := k.shared.tree.Check(k.path + "/x"); err != nil {
			return api.NewProblem(api.CodeStateUnusable, "%v", err)
		}
		return nil
	case keydir.IsFull(err):
		return keydir.ErrFull
	case isRefusal:
		k.warning.ofDelay(change{}, err)
		return k.problemOf(err)
	default:
		return api.NewProblem(api.CodeServiceUnhealthy, "cannot put the key's files in place: %v", err)
	}
}

// settle returns the result of a round that began after so many. Responses that wait at the same time share one.
func (k *key) settle(held context.Context, begun uint64) error {
	k.turn.Lock()
	defer k.turn.Unlock()
	if k.activity.begun > begun { // it changes only with the turn
		return k.served
	}
	return k.serve(held)
}

// finish is the last round.
func (k *key) finish() {
	if k.activity.pending().exists() && k.work() != nil && k.activity.pending().hasWrites {
		k.turn.Lock()
		k.warning.raise(k.path, "it has writes that were not replicated when the sidecar stopped", "they are set aside when the sidecar starts")
		k.turn.Unlock()
	}
	k.rest()
	k.turn.Lock()
	defer k.turn.Unlock()
	k.dir.close()
}
