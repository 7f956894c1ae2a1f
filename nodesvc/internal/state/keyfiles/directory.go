package keyfiles

import (
	"errors"
	"io/fs"
	"os"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/place"
)

// The methods in this file open and close a key's directory, and put it in place under the service. They need the key's turn.

// slot returns the key's slot. The node has a ring.
func (k *key) slot() api.Slot { return k.keeper.node.View().Slot([]byte(k.name)) }

// wake opens the directory, with the changes that the service has made to the replicated state, or as the store has it. Unless isNeeded,
// a key without files stays asleep. The caller has the turn, and holds the slot.
func (k *key) wake(replicate func([][]byte) error, isNeeded bool) error {
	if k.dir != nil && k.isCurrent() && k.dir.IsInPlace() {
		return nil
	}
	k.closeDir()
	slot, name := k.slot(), []byte(k.name)
	stored, err := k.keeper.config.Store.DirectoryVersion(slot, name)
	if err != nil {
		return err
	}
	k.keeper.mu.Lock()
	version, isPlaced := k.keeper.placed[k.name]
	k.root = k.keeper.rootsLost
	k.keeper.mu.Unlock()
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
		if err := k.setDir(k.keeper.dirs.Resume(slot, name)); !errors.Is(err, localdirs.ErrOutdated) {
			return err
		}
	}
	if k.isMade = isMissing && stored == 0; !k.isMade {
		return k.place(func() error { return k.setDir(k.keeper.dirs.Place(slot, name)) })
	}
	if !isNeeded {
		return nil
	}
	// There is nothing to replace, so the requests and jobs that are in the service go on.
	if err := errors.Join(k.keeper.dirs.Placer.Forget(slot, name), os.MkdirAll(k.path, 0o755)); err != nil {
		return err
	}
	return k.setDir(k.keeper.dirs.Resume(slot, name))
}

// isCurrent reports whether the open directory has changed from what the store has.
func (k *key) isCurrent() bool {
	err := k.dir.Check()
	k.keeper.mu.Lock()
	defer k.keeper.mu.Unlock()
	if err != nil || k.root != k.keeper.rootsLost {
		delete(k.keeper.placed, k.name)
	}
	return err == nil && k.root == k.keeper.rootsLost
}

// hasRoot reports whether the directory of all keys is the one in which the key has woken.
func (k *key) hasRoot() bool {
	k.keeper.mu.Lock()
	defer k.keeper.mu.Unlock()
	return k.root == k.keeper.rootsLost
}

// isOtherFile reports whether a file is at the path of a sleeping key's directory, and warns of it. It may be a temporary one.
func (k *key) isOtherFile() bool {
	if k.dir != nil {
		return false
	}
	info, err := os.Lstat(k.path)
	if err != nil || info.IsDir() {
		return false
	}
	k.keeper.config.Warn(api.FileWarning{
		Kind: api.FileUnmatched, Path: k.path, Reason: "it is no directory of a key, so it is not replicated, and stays behind when keys move",
		Remedy: "have the service keep it in the directory of its key, which must not be a symbolic link",
	})
	return true
}

// replicateDeletion deletes a directory on all replicas that the service has deleted.
func (k *key) replicateDeletion(replicate func([][]byte) error) error {
	k.keeper.tree.DrainRemoval(k.path)
	stored, err := k.keeper.dirs.Local.Stored(k.slot(), []byte(k.name))
	if err != nil {
		return err
	}
	defer stored.Close()
	record, err := stored.Deletion()
	if err != nil {
		return err
	}
	k.awaitQuiet(ownWaitMax)
	if !k.hasRoot() {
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
	k.keeper.mu.Lock()
	defer k.keeper.mu.Unlock()
	delete(k.keeper.placed, k.name)
	return k.keeper.dirs.Placer.Forget(k.slot(), []byte(k.name))
}

// place runs what changes the directory under the service. The requests that are in the service fail: they may have lost writes.
func (k *key) place(do func() error) error {
	k.placings++
	k.keeper.tree.Drain()
	k.witness.Forget(time.Now())
	k.keeper.mu.Lock()
	delete(k.keeper.placed, k.name)
	k.loseClosed(k.errSetAside("another node serves its key, or its files were replaced by those of the replicas"))
	k.isPlacing, k.change = true, change{since: k.change.since, closed: k.change.closed}
	k.failVisits(api.NewProblem(api.CodeOutcomeUnknown, "the key's files were replaced by those of the replicas while the request was in the service"))
	k.keeper.mu.Unlock()
	err := do()
	k.keeper.tree.Drain()
	k.keeper.mu.Lock()
	defer k.keeper.mu.Unlock()
	k.isPlacing, k.change.paths = false, nil
	return err
}

// clean removes what differs from the store. Bytes that the replicas do not have are set aside.
func (k *key) clean(reason string) error {
	k.closeDir()
	return k.place(func() error {
		return k.keeper.dirs.Placer.Clean(k.slot(), []byte(k.name), place.Leftovers{Reason: reason})
	})
}

func (k *key) errSetAside(why string) *api.Problem {
	return api.NewProblem(api.CodeStateUnusable, "the changes of %s are not replicated, and what was written is set aside: %s", k.path, why)
}

// setDir wakes the key, unless there is an error.
func (k *key) setDir(dir *keydir.Directory, err error) error {
	if err != nil {
		return err
	}
	k.keeper.tree.Drain()
	k.keeper.mu.Lock()
	defer k.keeper.mu.Unlock()
	for name := range k.change.paths {
		dir.Touch(name)
	}
	k.dir, k.isAwake, k.change.paths, k.lastUsed = dir, true, nil, time.Now()
	k.keeper.awake++
	k.notePlaced()
	return nil
}

// notePlaced records the version of the open directory. The Keeper is locked.
func (k *key) notePlaced() {
	if k.root == k.keeper.rootsLost {
		k.keeper.placed[k.name] = k.dir.Version()
	}
}

func (k *key) closeDir() {
	if k.dir == nil {
		return
	}
	k.dir.Close()
	k.keeper.mu.Lock()
	defer k.keeper.mu.Unlock()
	k.dir, k.isAwake = nil, false
	k.keeper.awake--
}
