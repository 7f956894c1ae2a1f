package keyfiles

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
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

// roster has the keys that are in memory and the requests that wait for responses, and tells them of events.
type roster struct {
	shared   *shared
	awakeMax int

	// mu also guards the activity of each key, and the fields of visits that say so. Events are handled with the tree's lock, so no
	// method of the tree is called with this one.
	mu   sync.Mutex
	keys map[string]*key // that are in use, changed or awake
	// placed has the keys whose directories differ from a version in the store only by what the service has done under the watch.
	placed    map[string]uint64
	found     map[string]bool // keys that had files when the watch began, and were not looked at yet
	answering map[*visit]bool // whose responses have not begun
	awake     int             // keys whose directories are open
	rootsLost uint64
	jobs      map[string]time.Time // when a job has last written to a key of another node
	// The times of the present series of stray removals, see removals.go.
	firstRemoved, lastRemoved time.Time
}

func newRoster(shared *shared) *roster {
	r := &roster{
		shared: shared, awakeMax: awakeMax,
		keys: make(map[string]*key), placed: make(map[string]uint64), found: make(map[string]bool), answering: make(map[*visit]bool),
		jobs: make(map[string]time.Time),
	}
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) == nil {
		r.awakeMax = int(min(awakeMax, limit.Cur/descriptorShare))
	}
	return r
}

// use returns a key, which stays in memory until its method release is called.
func (r *roster) use(name string) *key {
	r.mu.Lock()
	defer r.mu.Unlock()
	key := r.add(name)
	key.activity.users++
	return key
}

// add returns a key, which it adds if need be. The roster is locked.
func (r *roster) add(name string) *key {
	if r.keys[name] == nil {
		r.keys[name] = newKey(name, r.shared, r)
	}
	return r.keys[name]
}

// useAll is use for the keys in memory of which is returns true. It calls is with the roster locked.
func (r *roster) useAll(is func(*key) bool) (keys []*key) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, key := range r.keys {
		if is(key) {
			key.activity.users++
			keys = append(keys, key)
		}
	}
	return keys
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
