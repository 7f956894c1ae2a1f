package sqlite

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/crosswrites"
)

// Visit is a request, a stream or a socket that is in the service.
type Visit struct {
	files   *keyFiles
	state   uint64
	commits uint64 // of the key, when it entered
	entered uint64 // the clock of events then
	undone  chan struct{}
	request *crosswrites.Request

	confirm      func(context.Context) error // see ConfirmBy; nil: the replicas are asked when the service has responded
	foundEmptied bool                        // see FoundEmptied

	// The Replicator's lock guards these.
	settled     uint64 // the clock when Settle was last called
	isAnswering bool   // it was not
	isSafe      bool
	isUndone    bool
	failure     *api.Problem
}

// Enter admits a request to the service, once its key's databases are in place. ctx is one that Node.HoldSlot has passed on. If the
// request has no key, key is nil. The caller calls Leave when the service has responded.
func (r *Replicator) Enter(ctx context.Context, slot api.Slot, key []byte) (*Visit, error) {
	return r.enter(ctx, slot, key, true)
}

// EnterToRead is Enter for a request that writes nothing. It does not wait until large files are verified.
func (r *Replicator) EnterToRead(ctx context.Context, slot api.Slot, key []byte) (*Visit, error) {
	return r.enter(ctx, slot, key, false)
}

func (r *Replicator) enter(ctx context.Context, slot api.Slot, key []byte, mayWrite bool) (*Visit, error) {
	r.tree.Verify() // earlier writes are not those of this request
	r.noteEarly()
	if key == nil {
		return r.enterWithoutKey(), nil
	}
	k := r.useKey(slot, key)
	v, err := k.enter(ctx, mayWrite)
	if err != nil {
		k.release()
	}
	return v, err
}

func (r *Replicator) enterWithoutKey() *Visit {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.keyless == nil {
		r.keyless = newKeyFiles(&slotFiles{replicator: r}, nil)
	}
	r.keyless.users++
	return r.keyless.admit()
}

func (k *keyFiles) enter(ctx context.Context, mayWrite bool) (*Visit, error) {
	if k.hasEmptied.Load() && k.turn.await(ctx) {
		k.removeEmptied()
		k.turn.end()
	}
	if mayWrite {
		if err := k.awaitWaveIfLast(ctx); err != nil {
			return nil, err
		}
		k.recheck(ctx)
	}
	for range attemptsMax {
		if v, err := k.tryEnter(mayWrite); v != nil || err != nil {
			return v, err
		}
		if !k.turn.await(ctx) {
			return nil, api.NewProblem(api.CodeSlotMoving, "the key's databases are being put in place")
		}
		err := k.wake(ctx)
		if k.turn.end(); err == nil && mayWrite {
			err = k.awaitVerified(ctx)
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, api.NewProblem(api.CodeServiceUnhealthy, "the key's databases change again each time that they are put in place")
}

// tryEnter admits a request if the files are ready; otherwise it returns nil.
func (k *keyFiles) tryEnter(mayWrite bool) (*Visit, error) {
	r := k.replicator
	r.mu.Lock()
	defer r.mu.Unlock()
	if refusal := r.refused[string(k.key)]; refusal.isRepeated {
		return nil, refusal.problem
	}
	if k.phase != keyAwake || mayWrite && slices.ContainsFunc(k.databases, (*database).isUnverified) {
		return nil, nil
	}
	k.slot.watchHandover(k.key)
	return k.admit(), nil
}

// admit adds a visit. The Replicator is locked.
func (k *keyFiles) admit() *Visit {
	r := k.replicator
	v := &Visit{
		files: k, state: k.state, commits: k.commits, entered: r.clock, settled: r.clock,
		undone: make(chan struct{}), request: r.crossWrites.Enter(k.key), isAnswering: true,
	}
	v.foundEmptied = k.hasEmptied.Load()
	if k.visits == nil {
		k.visits = make(map[*Visit]struct{})
	}
	k.visits[v], r.visited[k] = struct{}{}, struct{}{}
	r.caches.used(k.key)
	k.lastEntered = time.Now()
	k.answering++
	k.changing++
	k.slot.answering++
	return v
}

// MarkSafe says that the request is not meant to change anything, like a long poll. A write to its key may then be that of a request for
// another key, whose response waits for it. Call it at most once, before the service gets the request.
func (v *Visit) MarkSafe() {
	v.files.replicator.mu.Lock()
	defer v.files.replicator.mu.Unlock()
	v.isSafe = true
	v.files.changing--
}

// ConfirmBy has the first call of Settle use what Hold.BeginRead has returned for this request.
func (v *Visit) ConfirmBy(confirm func(context.Context) error) { v.confirm = confirm }

// Settle returns once everything is replicated that the request may have written or read. After an error its response must not be
// sent. ctx belongs to the hold of the request, and does not end with the request.
func (v *Visit) Settle(ctx context.Context) (err error) {
	k, r := v.files, v.files.replicator
	r.tree.Verify()
	v.request.BeginWait()
	r.mu.Lock()
	v.endAnswering()
	others := r.changesSince(v.settled, k)
	v.settled = r.clock
	if k.nextRound == nil && k.key != nil {
		k.nextRound = &round{done: make(chan struct{})}
	}
	own := k.nextRound
	r.mu.Unlock()
	if own != nil {
		confirm := v.confirm
		v.confirm = nil
		if err = k.awaitRound(ctx, own); err == nil && !own.replicated && confirm != nil {
			err = confirm(ctx)
		} else if err == nil && !own.replicated {
			err = r.node.Read(ctx, k.key, func() error { return nil })
		}
	}
	r.reportUnmatched()
	for _, done := range others {
		select {
		case <-done:
		case <-r.ctx.Done():
			return api.NewProblem(api.CodeOutcomeUnknown, "the sidecar stops")
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if v.failure != nil {
		return v.failure
	}
	return cmp.Or(err, v.request.Err())
}

// endAnswering says that the service has begun to respond. The Replicator is locked.
func (v *Visit) endAnswering() {
	if !v.isAnswering {
		return
	}
	v.isAnswering = false
	v.files.answering--
	v.files.slot.answering--
	if !v.isSafe {
		v.files.changing--
	}
}

// fail has Settle return a problem, unless it has one already. The Replicator is locked.
func (v *Visit) fail(problem *api.Problem) {
	if v.failure == nil {
		v.failure = problem
	}
}

// undo closes the channel of Undone. The Replicator is locked.
func (v *Visit) undo() {
	if !v.isUndone {
		v.isUndone = true
		close(v.undone)
	}
}

// MarkUnfinished says that an unsafe request ends although the service has not responded. Call it before Leave.
func (v *Visit) MarkUnfinished() { v.request.MarkUnfinished() }

// Leave says that the service has responded.
func (v *Visit) Leave() {
	k, r := v.files, v.files.replicator
	r.mu.Lock()
	v.endAnswering()
	v.request.Leave()
	if delete(k.visits, v); len(k.visits) == 0 {
		delete(r.visited, k)
	}
	if k.inRecent != nil {
		k.touch()
	}
	r.mu.Unlock()
	k.release()
}

// Replicated reports whether something of the key was replicated since the request was admitted, or may have been. It may be a part of
// what the request has written.
func (v *Visit) Replicated() bool {
	v.files.replicator.mu.Lock()
	defer v.files.replicator.mu.Unlock()
	return v.files.commits != v.commits
}

// State returns a number that is another one whenever the sidecar has changed the key's files. It is 0 for a request without a key.
func (v *Visit) State() uint64 { return v.state }

// Undone returns a channel that is closed when the key's files are put back under the request.
func (v *Visit) Undone() <-chan struct{} { return v.undone }

// LastWrite returns when a change of the key was last replicated.
func (v *Visit) LastWrite() time.Time {
	v.files.replicator.mu.Lock()
	defer v.files.replicator.mu.Unlock()
	return v.files.lastWrite
}
