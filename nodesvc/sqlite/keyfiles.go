package sqlite

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/keystate"
	"github.com/stead-io/stead/nodesvc/sqlite/dbfile"
)

// keyFiles are the databases of one key.
type keyFiles struct {
	slot *slotFiles
	key  []byte
	turn chan struct{} // holds one while the files are being worked on: put in place, or read

	mu         sync.Mutex
	databases  map[string]*database // by what stands for the * in the pattern
	inPlace    bool                 // the files equal the replicated state, except for changes of the service
	generation uint64               // grows when they no longer do
	unusable   error                // why not, if the service is the cause
	visits     int                  // requests that are in the service
	commits    uint64               // how often something was replicated, or may have been
	resting    bool                 // the files are closed because no request used them
	lastUsed   time.Time
	written    time.Time
	undone     chan struct{}
	helped     bool   // the service is being helped with checkpoints
	forgotten  bool   // another keyFiles may have taken the place of this one
	next       *round // of the responses that wait for the next replication; nil: none does
}

func newKeyFiles(slot *slotFiles, key []byte) *keyFiles {
	return &keyFiles{slot: slot, key: key, turn: make(chan struct{}, 1), undone: make(chan struct{}), databases: make(map[string]*database)}
}

// errForgotten says that the key's databases have to be looked up again.
var errForgotten = errors.New("the key was forgotten")

// enter admits a request once the files are in place.
func (k *keyFiles) enter(ctx context.Context) (*Visit, error) {
	for {
		if v, err := k.tryEnter(); v != nil || err != nil {
			return v, err
		}
		select {
		case k.turn <- struct{}{}:
		case <-ctx.Done():
			return nil, api.NewProblem(api.CodeSlotMoving, "the key's databases are being put in place")
		}
		if k.isForgotten() { // others may be putting the same files in place
			k.endTurn()
			return nil, errForgotten
		}
		err := k.prepare()
		k.endTurn()
		if err != nil {
			return nil, err
		}
	}
}

// tryEnter admits a request if the files are in place; otherwise it returns nil.
func (k *keyFiles) tryEnter() (*Visit, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.forgotten {
		return nil, errForgotten
	}
	if !k.inPlace || k.resting {
		return nil, nil
	}
	k.visits++
	return &Visit{
		files: k, generation: k.generation, commits: k.commits, undone: k.undone,
		checkpoint: time.AfterFunc(checkpointDelayMin, k.helpCheckpoints),
	}, nil
}

// prepare makes the files ready for requests. The caller has the turn.
func (k *keyFiles) prepare() error {
	k.mu.Lock()
	inPlace, resting := k.inPlace, k.resting
	k.mu.Unlock()
	if !inPlace {
		return k.place()
	}
	if resting {
		return k.wake()
	}
	return nil
}

// tryTurn takes the turn if it is free, unless the key was forgotten.
func (k *keyFiles) tryTurn() bool {
	select {
	case k.turn <- struct{}{}:
	default:
		return false
	}
	if k.isForgotten() {
		k.endTurn()
		return false
	}
	return true
}

func (k *keyFiles) isForgotten() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.forgotten
}

func (k *keyFiles) endTurn() { <-k.turn }

// replicate replicates what the service has committed, and reports whether there was anything. The caller has the turn.
func (k *keyFiles) replicate(ctx context.Context) (replicated bool, err error) {
	if err := k.find(); err != nil {
		return false, k.undo(err)
	}
	for _, d := range k.list() {
		changed, err := d.replicate(ctx)
		if changed {
			replicated = true
			k.committed()
		}
		if err != nil {
			return replicated, k.undo(err)
		}
	}
	return replicated, nil
}

func (k *keyFiles) committed() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.commits++
	k.written = time.Now()
}

// undo has the files put in place before the next request, and returns the error for those that are in the service.
func (k *keyFiles) undo(err error) error {
	k.invalidate(false)
	k.slot.replicator.stats.undone.Add(1)
	if problemOf(err, api.CodeWriteUndone).Code == api.CodeStorageFull || api.CodeOf(err) == api.CodeStorageFull {
		k.discardNew()
	}
	var problem *api.Problem
	switch {
	case !errors.As(err, &problem) && !errors.Is(err, keystate.ErrStale):
		k.slot.replicator.logger.Error("cannot replicate a database", "slot", k.slot.number, "key", string(k.key), "error", err)
		k.setUnusable(err)
		return undoneProblem(err)
	case problem != nil && !problem.Retryable(): // the outcome is not known
		k.committed()
		return problem
	case problem != nil:
		return api.NewProblem(api.CodeWriteUndone, "%s", problem.Detail)
	default:
		return errUndone()
	}
}

// discardNew has the databases deleted that the service has just made and the replicas have never had. They are usually kept elsewhere,
// but that would fill a full disk further with each attempt.
func (k *keyFiles) discardNew() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, d := range k.databases {
		d.discard = true
	}
}

// problemOf returns the problem for an error of a database. ifBusy is its code if the service only has a transaction open for long: it
// may be paused, or its disk slow.
func problemOf(err error, ifBusy api.Code) *api.Problem {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return api.NewProblem(api.CodeStorageFull, "%v", err)
	}
	if errors.Is(err, dbfile.ErrBusy) {
		return api.NewProblem(ifBusy,
			"%v; the service must end every transaction before it responds, and not use PRAGMA locking_mode=EXCLUSIVE", err)
	}
	return api.NewProblem(api.CodeStateUnusable, "%v", err)
}

// undoneProblem returns the problem for requests whose writes are undone because of an error of a database. A process that was killed may
// leave a damaged file. It is put back before the next request.
func undoneProblem(err error) *api.Problem {
	problem := problemOf(err, api.CodeWriteUndone)
	if errors.Is(err, dbfile.ErrDamaged) || problem.Code == api.CodeStorageFull {
		return api.NewProblem(api.CodeWriteUndone, "%v", err)
	}
	return problem
}

// setUnusable records why the writes of the requests that are in the service are undone.
func (k *keyFiles) setUnusable(err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.unusable = err
}

// errUndone returns the error for a request whose writes were undone.
func (k *keyFiles) errUndone() *api.Problem {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.unusable != nil {
		return undoneProblem(k.unusable)
	}
	return errUndone()
}

// invalidate has the files put in place before the next request. If all is set, any of their pages may be wrong.
func (k *keyFiles) invalidate(all bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.inPlace = false
	k.generation++
	close(k.undone)
	k.undone = make(chan struct{})
	for _, d := range k.databases {
		d.wrong.all = d.wrong.all || all
	}
}

// applied records that a record has changed a database.
func (k *keyFiles) applied(file string, numbers []uint32) {
	d := k.add(file)
	k.mu.Lock()
	defer k.mu.Unlock()
	if d.replicating {
		d.replicating = false // what the service has committed: the file has it
		return
	}
	d.wrong.add(numbers)
	d.small = d.small && !mayBeLarge(numbers)
	k.inPlace = false
	k.generation++
	close(k.undone)
	k.undone = make(chan struct{})
}

// place makes the files equal to the replicated state. The caller has the turn.
func (k *keyFiles) place() error {
	k.mu.Lock()
	generation := k.generation
	k.mu.Unlock()
	if err := k.find(); err != nil {
		return problemOf(err, api.CodeServiceUnhealthy)
	}
	for _, d := range k.list() {
		if err := d.place(); err != nil {
			k.slot.replicator.logger.Error("cannot put a database in place", "path", d.path, "error", err)
			return problemOf(err, api.CodeServiceUnhealthy)
		}
	}
	k.slot.replicator.stats.placed.Add(1)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.inPlace, k.resting, k.lastUsed, k.unusable = k.generation == generation, false, time.Now(), nil
	return nil
}

// find adds the databases that exist, as files or on the replicas.
func (k *keyFiles) find() error {
	r := k.slot.replicator
	if r.config.Pattern.wildcard == "" {
		k.add("")
		return nil
	}
	files, err := r.config.Pattern.files(k.slot.number, k.key)
	if err != nil {
		return err
	}
	if !k.isInPlace() {
		stored, err := r.config.Store.Files(k.slot.number, k.key)
		if err != nil {
			return err
		}
		files = append(files, stored...)
	}
	for _, file := range files {
		k.add(file)
	}
	return nil
}

// add returns one of the databases, which it creates if need be.
func (k *keyFiles) add(file string) *database {
	k.mu.Lock()
	defer k.mu.Unlock()
	d := k.databases[file]
	if d == nil {
		d = newDatabase(k, file)
		k.databases[file] = d
	}
	return d
}

// list returns the databases in the order of their names.
func (k *keyFiles) list() []*database {
	k.mu.Lock()
	defer k.mu.Unlock()
	list := make([]*database, 0, len(k.databases))
	for _, d := range k.databases {
		list = append(list, d)
	}
	if len(list) > 1 {
		slices.SortFunc(list, func(a, b *database) int { return strings.Compare(a.name.File, b.name.File) })
	}
	return list
}

func (k *keyFiles) isInPlace() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.inPlace && !k.forgotten
}

func (k *keyFiles) isVisited() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.visits > 0
}

func (k *keyFiles) close() {
	k.turn <- struct{}{}
	defer k.endTurn()
	for _, d := range k.list() {
		d.close()
	}
}
