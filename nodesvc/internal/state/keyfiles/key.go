package keyfiles

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
)

// key is a key that is in use, changed or awake.
type key struct {
	*Keeper
	name, path string
	witness    *witness

	turn     sync.Mutex        // for work on the directory
	dir      *keydir.Directory // nil: the key is asleep
	root     uint64            // Keeper.rootsLost when it woke
	isMade   bool              // the directory exists only because a request has come
	warned   string            // the path of a warning that lasts
	placings uint64            // calls of place
	served   error             // the result of the last round

	// The Keeper's lock guards these.
	users     int // calls of use without release
	visits    map[*visit]bool
	author    *visit // the last request for another key that must have changed the files
	change    change
	hasStray  bool // the change is of stray removals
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

// use returns a key, which stays in memory until its method release is called.
func (k *Keeper) use(name string) *key {
	k.mu.Lock()
	defer k.mu.Unlock()
	key := k.add(name)
	key.users++
	return key
}

// add returns a key, which it adds if need be. The Keeper is locked.
func (k *Keeper) add(name string) *key {
	if k.keys[name] == nil {
		k.keys[name] = &key{Keeper: k, name: name, path: k.config.Pattern.path(name), visits: make(map[*visit]bool)}
		k.keys[name].witness = newWitness(func() { k.tree.Drain() })
	}
	return k.keys[name]
}

// useAll is use for the keys in memory of which is returns true. It calls is with the Keeper locked.
func (k *Keeper) useAll(is func(*key) bool) (keys []*key) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, key := range k.keys {
		if is(key) {
			key.users++
			keys = append(keys, key)
		}
	}
	return keys
}

// release ends a use. The caller does not have the turn.
func (k *key) release() {
	k.mu.Lock()
	isInTheWay := k.users == 1 && k.isAwake && k.awake > k.awakeMax
	k.mu.Unlock()
	if isInTheWay {
		k.rest()
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.users--; k.users == 0 && !k.isAwake && !k.change.exists() {
		delete(k.keys, k.name)
	}
}

// slot returns the key's slot. The node has a ring.
func (k *key) slot() api.Slot { return k.node.View().Slot([]byte(k.name)) }

// wake opens the directory, with the changes that the service has made to the replicated state, or as the store has it. Unless isNeeded,
// a key without files stays asleep. The caller has the turn, and holds the slot.
func (k *key) wake(replicate func([][]byte) error, isNeeded bool) error {
	if k.dir != nil && k.isCurrent() && k.dir.IsInPlace() {
		return nil
	}
	k.closeDirectory()
	slot, name := k.slot(), []byte(k.name)
	stored, err := k.config.Store.DirectoryVersion(slot, name)
	if err != nil {
		return err
	}
	k.mu.Lock()
	version, isPlaced := k.placed[k.name]
	k.root = k.rootsLost
	k.mu.Unlock()
	isPlaced = isPlaced && version == stored
	info, err := os.Lstat(k.path)
	isMissing := errors.Is(err, fs.ErrNotExist)
	switch {
	case isMissing && isPlaced && stored != 0:
		if err := k.replicateDeletion(replicate); err != nil {
			return err
		}
		stored = 0
	case err == nil && info.IsDir() && (isPlaced || stored == 0):
		if err := k.setDirectory(k.dirs.Resume(slot, name)); !errors.Is(err, localdirs.ErrOutdated) {
			return err
		}
	}
	if k.isMade = isMissing && stored == 0; !k.isMade {
		return k.place(func() error { return k.setDirectory(k.dirs.Place(slot, name)) })
	}
	if !isNeeded {
		return nil
	}
	// There is nothing to replace, so the requests and jobs that are in the service go on.
	if err := errors.Join(k.dirs.Placer.Forget(slot, name), os.MkdirAll(k.path, 0o755)); err != nil {
		return err
	}
	return k.setDirectory(k.dirs.Resume(slot, name))
}

// isCurrent reports whether the open directory has changed from what the store has.
func (k *key) isCurrent() bool {
	err := k.dir.Check()
	k.mu.Lock()
	defer k.mu.Unlock()
	if err != nil || k.root != k.rootsLost {
		delete(k.placed, k.name)
	}
	return err == nil && k.root == k.rootsLost
}

// hasRoot reports whether the directory of all keys is the one in which the key has woken.
func (k *key) hasRoot() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.root == k.rootsLost
}

// replicateDeletion deletes a directory on all replicas that the service has deleted.
func (k *key) replicateDeletion(replicate func([][]byte) error) error {
	k.tree.DrainRemoval(k.path)
	stored, err := k.dirs.Local.Stored(k.slot(), []byte(k.name))
	if err != nil {
		return err
	}
	defer stored.Close()
	record, err := stored.Deletion()
	if err != nil {
		return err
	}
	if k.awaitQuiet(ownWaitMax); !k.hasRoot() {
		return localdirs.ErrOutdated
	}
	var removed []dirstore.Entry
	for _, e := range stored.Index.Entries {
		removed = append(removed, e.Entry)
	}
	k.remember(removed)
	k.keepUnrequested(stored)
	k.witness.Forget(time.Now())
	if err := replicate([][]byte{record}); err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.placed, k.name)
	return k.dirs.Placer.Forget(k.slot(), []byte(k.name))
}

// place runs what changes the directory under the service. The requests that are in the service fail: they may have lost writes.
func (k *key) place(do func() error) error {
	k.placings++
	k.tree.Drain()
	k.witness.Forget(time.Now())
	k.mu.Lock()
	delete(k.placed, k.name)
	k.isPlacing, k.change = true, change{since: k.change.since}
	k.failVisits(api.NewProblem(api.CodeOutcomeUnknown, "the key's files were replaced by those of the replicas while the request was in the service"))
	if k.author != nil && k.author.others[k.name] {
		k.author.lost = k.errSetAside("another node serves its key, or its files were replaced by those of the replicas")
	}
	k.mu.Unlock()
	err := do()
	k.tree.Drain()
	k.mu.Lock()
	defer k.mu.Unlock()
	k.isPlacing, k.change.paths = false, nil
	return err
}

// setDirectory wakes the key, unless there is an error.
func (k *key) setDirectory(dir *keydir.Directory, err error) error {
	if err != nil {
		return err
	}
	k.tree.Drain()
	k.mu.Lock()
	defer k.mu.Unlock()
	for name := range k.change.paths {
		dir.Touch(name)
	}
	k.dir, k.isAwake, k.change.paths, k.lastUsed = dir, true, nil, time.Now()
	k.awake++
	k.notePlaced()
	return nil
}

// notePlaced records the version of the open directory. The Keeper is locked.
func (k *key) notePlaced() {
	if k.root == k.rootsLost {
		k.placed[k.name] = k.dir.Version()
	}
}

func (k *key) closeDirectory() {
	if k.dir == nil {
		return
	}
	k.dir.Close()
	k.mu.Lock()
	defer k.mu.Unlock()
	k.dir, k.isAwake = nil, false
	k.awake--
}

// rest closes the directory, unless the key is in use or has changes. A key that has never had files leaves nothing behind.
func (k *key) rest() {
	if !k.turn.TryLock() {
		return
	}
	defer k.turn.Unlock()
	k.tree.Drain()
	k.mu.Lock()
	isIdle := k.isAwake && len(k.visits) == 0 && !k.change.exists()
	if isIdle { // from now on, events record their paths
		k.isAwake = false
		k.awake--
	}
	k.mu.Unlock()
	if !isIdle {
		return
	}
	dir := k.dir
	if k.dir = nil; dir.Version() != 0 {
		dir.Sleep()
		return
	}
	dir.Close()
	for path := k.path; k.isMade && path != k.config.Pattern.root && os.Remove(path) == nil; {
		path = filepath.Dir(path)
	}
	k.mu.Lock()
	delete(k.placed, k.name)
	k.mu.Unlock()
	_ = k.dirs.Placer.Forget(k.slot(), []byte(k.name)) // the stamps of no files do no harm
}
