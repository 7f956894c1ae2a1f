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

// directory opens and closes a key's directory, and puts it in place under the service. The key's turn guards it.
type directory struct {
	shared     *shared
	roster     *roster
	name, path string
	witness    *witness
	activity   *activity

	open     *keydir.Directory // nil: the key is asleep
	root     uint64            // roster.rootsLost when it woke
	isMade   bool              // the directory exists only because a request has come
	placings uint64            // calls of place
}

// slot returns the key's slot. The node has a ring.
func (d *directory) slot() api.Slot { return d.shared.node.View().Slot([]byte(d.name)) }

// wake opens the directory, with the changes that the service has made to the replicated state, or as the store has it. Unless isNeeded,
// a key without files stays asleep. The caller has the turn, and holds the slot.
func (d *directory) wake(replicate func([][]byte) error, isNeeded bool) error {
	if d.open != nil && d.isCurrent() && d.open.IsInPlace() {
		return nil
	}
	d.close()
	slot, name := d.slot(), []byte(d.name)
	stored, err := d.shared.config.Store.DirectoryVersion(slot, name)
	if err != nil {
		return err
	}
	d.roster.mu.Lock()
	version, isPlaced := d.roster.placed[d.name]
	d.root = d.roster.rootsLost
	d.roster.mu.Unlock()
	isPlaced = isPlaced && version == stored
	info, err := os.Lstat(d.path)
	isMissing := errors.Is(err, fs.ErrNotExist)
	switch {
	case isMissing && isPlaced && stored != 0:
		if err := d.replicateDeletion(replicate); err != nil {
			return err
		}
		stored = 0
	case err == nil && info.IsDir() && (isPlaced || stored == 0):
		if err := d.set(d.shared.dirs.Resume(slot, name)); !errors.Is(err, localdirs.ErrOutdated) {
			return err
		}
	}
	if d.isMade = isMissing && stored == 0; !d.isMade {
		return d.place(func() error { return d.set(d.shared.dirs.Place(slot, name)) })
	}
	if !isNeeded {
		return nil
	}
	// There is nothing to replace, so the requests and jobs that are in the service go on.
	if err := errors.Join(d.shared.dirs.Placer.Forget(slot, name), os.MkdirAll(d.path, 0o755)); err != nil {
		return err
	}
	return d.set(d.shared.dirs.Resume(slot, name))
}

// isCurrent reports whether the open directory has changed from what the store has.
func (d *directory) isCurrent() bool {
	err := d.open.Check()
	d.roster.mu.Lock()
	defer d.roster.mu.Unlock()
	if err != nil || d.root != d.roster.rootsLost {
		delete(d.roster.placed, d.name)
	}
	return err == nil && d.root == d.roster.rootsLost
}

// hasRoot reports whether the directory of all keys is the one in which the key has woken.
func (d *directory) hasRoot() bool {
	d.roster.mu.Lock()
	defer d.roster.mu.Unlock()
	return d.root == d.roster.rootsLost
}

// isOtherFile reports whether a file is at the path of a sleeping key's directory, and warns of it. It may be a temporary one.
func (d *directory) isOtherFile() bool {
	if d.open != nil {
		return false
	}
	info, err := os.Lstat(d.path)
	if err != nil || info.IsDir() {
		return false
	}
	d.shared.config.Warn(api.FileWarning{
		Kind: api.FileUnmatched, Path: d.path, Reason: "it is no directory of a key, so it is not replicated, and stays behind when keys move",
		Remedy: "have the service keep it in the directory of its key, which must not be a symbolic link",
	})
	return true
}

// replicateDeletion deletes a directory on all replicas that the service has deleted.
func (d *directory) replicateDeletion(replicate func([][]byte) error) error {
	d.shared.tree.DrainRemoval(d.path)
	stored, err := d.shared.dirs.Local.Stored(d.slot(), []byte(d.name))
	if err != nil {
		return err
	}
	defer stored.Close()
	record, err := stored.Deletion()
	if err != nil {
		return err
	}
	if d.activity.awaitQuiet(ownWaitMax); !d.hasRoot() {
		return localdirs.ErrOutdated
	}
	var removed []dirstore.Entry
	for _, e := range stored.Index.Entries {
		removed = append(removed, e.Entry)
	}
	d.remember(removed)
	d.keepUnrequested(stored)
	d.witness.Forget(time.Now())
	if err := replicate([][]byte{record}); err != nil {
		return err
	}
	d.roster.mu.Lock()
	defer d.roster.mu.Unlock()
	delete(d.roster.placed, d.name)
	return d.shared.dirs.Placer.Forget(d.slot(), []byte(d.name))
}

// place runs what changes the directory under the service. The requests that are in the service fail: they may have lost writes.
func (d *directory) place(do func() error) error {
	d.placings++
	d.shared.tree.Drain()
	d.witness.Forget(time.Now())
	d.roster.mu.Lock()
	delete(d.roster.placed, d.name)
	d.activity.isPlacing, d.activity.change = true, change{since: d.activity.change.since}
	d.activity.failVisits(api.NewProblem(api.CodeOutcomeUnknown, "the key's files were replaced by those of the replicas while the request was in the service"))
	if d.activity.author != nil && d.activity.author.others[d.name] {
		d.activity.author.lost = d.errSetAside("another node serves its key, or its files were replaced by those of the replicas")
	}
	d.roster.mu.Unlock()
	err := do()
	d.shared.tree.Drain()
	d.roster.mu.Lock()
	defer d.roster.mu.Unlock()
	d.activity.isPlacing, d.activity.change.paths = false, nil
	return err
}

// clean removes what differs from the store. Bytes that the replicas do not have are set aside.
func (d *directory) clean(reason string) error {
	d.close()
	return d.place(func() error {
		return d.shared.dirs.Placer.Clean(d.slot(), []byte(d.name), place.Leftovers{Reason: reason})
	})
}

func (d *directory) errSetAside(why string) error {
	problem := api.NewProblem(api.CodeStateUnusable, "the changes of %s are not replicated, and what was written is set aside: %s", d.path, why)
	return d.shared.unfinished.Blame(d.name, problem)
}

// set wakes the key, unless there is an error.
func (d *directory) set(dir *keydir.Directory, err error) error {
	if err != nil {
		return err
	}
	d.shared.tree.Drain()
	d.roster.mu.Lock()
	defer d.roster.mu.Unlock()
	for name := range d.activity.change.paths {
		dir.Touch(name)
	}
	d.open, d.activity.isAwake, d.activity.change.paths, d.activity.lastUsed = dir, true, nil, time.Now()
	d.roster.awake++
	d.notePlaced()
	return nil
}

// notePlaced records the version of the open directory. The roster is locked.
func (d *directory) notePlaced() {
	if d.root == d.roster.rootsLost {
		d.roster.placed[d.name] = d.open.Version()
	}
}

func (d *directory) close() {
	if d.open == nil {
		return
	}
	d.open.Close()
	d.roster.mu.Lock()
	defer d.roster.mu.Unlock()
	d.open, d.activity.isAwake = nil, false
	d.roster.awake--
}
