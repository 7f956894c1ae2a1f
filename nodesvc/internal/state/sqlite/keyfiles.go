package sqlite

import (
	"container/list"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
)

// keyPhase says whether requests can use the files of a key.
type keyPhase uint8

const (
	keyUnplaced keyPhase = iota // the files may differ from the replicated state
	keyPlaced                   // they equal it, except for changes of the service
	keyAwake                    // and they were checked for damage since they were last idle
)

// keyFiles are the databases of one key. A key is in memory while it is used or changed, or has open files or a large database.
type keyFiles struct {
	replicator *Replicator
	slot       *slotFiles
	key        []byte // nil: it stands for the requests without a key
	turn       turn
	hasEmptied atomic.Bool // see removeEmptied

	// The Replicator's lock guards these.
	databases   []*database // in the order of their names
	phase       keyPhase
	unplacings  uint64 // how often the key has become unplaced
	state       uint64 // see Visit.State; 0: the key was not placed yet
	users       int    // calls of useKey without release
	visits      map[*Visit]struct{}
	answering   int       // visits whose responses have not begun
	changing    int       // those of them that are not safe
	commits     uint64    // how often something was replicated, or may have been
	lastEntered time.Time // by a request
	lastWrite   time.Time
	lastUsed    time.Time
	inRecent    *list.Element // nil: it has no open files

	// It also guards these, for the key's rounds: see change.go.
	change         *change // that no round has taken yet
	runningChange  *change // that a round works on
	nextRound      *round  // of the responses that wait for the next replication; nil: none does
	isRoundStarted bool    // a round is about to run in the background
}

func newKeyFiles(s *slotFiles, key []byte) *keyFiles {
	return &keyFiles{replicator: s.replicator, slot: s, key: key, turn: make(turn, 1)}
}

// release ends a use of the key.
func (k *keyFiles) release() {
	r := k.replicator
	r.mu.Lock()
	k.users--
	k.forgetIfIdle()
	r.mu.Unlock()
	r.closeSome()
}

// forgetIfIdle frees the memory of a key of which the ledger knows everything. The Replicator is locked.
func (k *keyFiles) forgetIfIdle() {
	isNeeded := func(d *database) bool { return d.isLarge || d.isUnsettled || d.kept.path != "" } // without users, none has the turn
	if k.key == nil || k.users > 0 || k.change != nil || k.inRecent != nil || slices.ContainsFunc(k.databases, isNeeded) {
		return
	}
	for _, d := range k.databases {
		delete(k.replicator.paths, d.path)
	}
	if delete(k.slot.keys, string(k.key)); len(k.slot.keys) == 0 {
		k.slot.keys = nil // a map keeps its memory when it is emptied
	}
}

// add returns one of the databases, which it adds if need be. The Replicator is locked.
func (k *keyFiles) add(file string) *database {
	i, found := slices.BinarySearchFunc(k.databases, file, func(d *database, file string) int { return strings.Compare(d.name.File, file) })
	if !found {
		k.databases = slices.Insert(slices.Clone(k.databases), i, newDatabase(k, file)) // list has returned the former slice
		k.replicator.paths[k.databases[i].path] = k.databases[i]
	}
	return k.databases[i]
}

// find adds the databases that exist, as files or on the replicas. Those that the service creates are added by their events.
func (k *keyFiles) find() error {
	r := k.replicator
	files := []string{""}
	if r.config.Pattern.HasFiles() {
		stored, err := r.config.Store.Files(k.slot.number, k.key)
		if err != nil {
			return err
		}
		files = stored
		for _, e := range r.ledger.OfKey(k.slot.number, k.key) {
			files = append(files, e.File)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, file := range append(files, r.foreign[string(k.key)]...) {
		k.add(file)
	}
	return nil
}

// list returns the databases, except local ones.
func (k *keyFiles) list() []*database {
	k.replicator.mu.Lock()
	all := k.databases
	k.replicator.mu.Unlock()
	if isLocal := func(d *database) bool { return d.isLocal }; slices.ContainsFunc(all, isLocal) {
		return slices.DeleteFunc(slices.Clone(all), isLocal)
	}
	return all
}

func (k *keyFiles) currentPhase() keyPhase {
	k.replicator.mu.Lock()
	defer k.replicator.mu.Unlock()
	return k.phase
}

// invalidate has the files put in place before the next request. The requests that are in the service fail. The Replicator is locked.
func (k *keyFiles) invalidate(problem *api.Problem) {
	k.phase, k.slot.isOutdated = keyUnplaced, true
	k.unplacings++
	for v := range k.visits {
		v.fail(problem)
		v.undo()
	}
}
