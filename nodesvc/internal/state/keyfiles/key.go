package keyfiles

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
)

// key is a key that is in use, changed or awake. It runs the key's rounds, one at a time.
type key struct {
	keeper     *Keeper
	name, path string
	witness    *witness

	turn     sync.Mutex        // for work on the directory
	dir      *keydir.Directory // nil: the key is asleep
	root     uint64            // Keeper.rootsLost when it woke
	isMade   bool              // the directory exists only because a request has come
	placings uint64            // calls of place
	warned   string            // the path of a warning that lasts
	whole    uint64            // the number of the last round that has left no file out
	served   error             // its result

	isHurried atomic.Bool // responses of other keys wait. It is set with the Keeper's lock

	// The Keeper's lock guards these: what the service, its requests and the rounds are doing to the key.
	users     int // calls of useKey without release
	visits    map[*visit]bool
	change    change
	running   change // that a round works on
	hasStray  bool   // the change is of stray removals
	isAwake   bool
	isPlacing bool // events are those of the sidecar
	isInRound bool
	isQueued  bool   // for a round in the background
	begun     uint64 // rounds
	commits   uint64 // rounds that have replicated something, or may have
	lastUsed  time.Time
	lastWrite time.Time
	nextRound time.Time // in the background, at the earliest
}

func newKey(name string, keeper *Keeper) *key {
	return &key{
		keeper: keeper, name: name, path: keeper.config.Pattern.path(name),
		witness: newWitness(func() { keeper.tree.Drain() }), visits: make(map[*visit]bool),
	}
}

// release ends a use. The caller does not have the turn.
func (k *key) release() {
	k.keeper.mu.Lock()
	isInTheWay := k.users == 1 && k.isAwake && k.keeper.awake > k.keeper.awakeMax
	k.keeper.mu.Unlock()
	if isInTheWay {
		k.rest()
	}
	k.keeper.mu.Lock()
	defer k.keeper.mu.Unlock()
	if k.users--; k.users == 0 && !k.isAwake && !k.change.exists() {
		delete(k.keeper.keys, k.name)
	}
}

// rest closes the directory, unless the key is in use or has changes. A key that has never had files leaves nothing behind.
func (k *key) rest() {
	if !k.turn.TryLock() {
		return
	}
	defer k.turn.Unlock()
	k.keeper.tree.Drain()
	k.keeper.mu.Lock()
	isIdle := k.isAwake && len(k.visits) == 0 && !k.change.exists()
	if isIdle { // from now on, events record their paths
		k.isAwake = false
		k.keeper.awake--
	}
	k.keeper.mu.Unlock()
	if !isIdle {
		return
	}
	dir := k.dir
	if k.dir = nil; dir.Version() != 0 {
		dir.Sleep()
		return
	}
	dir.Close()
	for path := k.path; k.isMade && path != k.keeper.config.Pattern.root && os.Remove(path) == nil; {
		path = filepath.Dir(path)
	}
	k.keeper.mu.Lock()
	delete(k.keeper.placed, k.name)
	k.keeper.mu.Unlock()
	_ = k.keeper.dirs.Placer.Forget(k.slot(), []byte(k.name)) // the stamps of no files do no harm
}

// admit has the directory in place for a request. The caller has the turn.
func (k *key) admit(held context.Context) error {
	err := k.wake(k.replicateFunc(held), true)
	if errors.Is(err, localdirs.ErrOutdated) {
		err = k.wake(k.replicateFunc(held), true)
	}
	_, isRefusal := errors.AsType[*localdirs.Refusal](err)
	switch {
	case err == nil:
		if err := k.keeper.tree.Check(k.path + "/x"); err != nil {
			return api.NewProblem(api.CodeStateUnusable, "%v", err)
		}
		return nil
	case keydir.IsFull(err):
		return keydir.ErrFull
	case isRefusal:
		k.warnOfDelay(change{}, err)
		return k.problemOf(err)
	default:
		return api.NewProblem(api.CodeServiceUnhealthy, "cannot put the key's files in place: %v", err)
	}
}

// settle returns the result of a round that began after so many. Responses that wait at the same time share one.
func (k *key) settle(held context.Context, begun uint64) error {
	k.turn.Lock()
	defer k.turn.Unlock()
	if k.whole > begun {
		return k.served
	}
	return k.serve(held)
}

// finish is the last round.
func (k *key) finish() {
	if k.pending().exists() && k.work() != nil && k.pending().hasWrites {
		k.turn.Lock()
		k.warn(k.path, "it has writes that were not replicated when the sidecar stopped", "they are set aside when the sidecar starts")
		k.turn.Unlock()
	}
	k.rest()
	k.turn.Lock()
	defer k.turn.Unlock()
	k.closeDir()
}
