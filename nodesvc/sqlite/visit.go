package sqlite

import (
	"context"
	"time"

	"github.com/stead-io/stead/api"
)

// Visit is a request that is in the service.
type Visit struct {
	files      *keyFiles
	generation uint64
	commits    uint64
	undone     chan struct{}
	checkpoint *time.Timer // starts to help the service with checkpoints
}

// Leave says that the service has responded.
func (v *Visit) Leave() {
	v.checkpoint.Stop()
	v.files.mu.Lock()
	defer v.files.mu.Unlock()
	v.files.visits--
	v.files.lastUsed = time.Now()
}

// Replicated reports whether something of the key was replicated since the request was admitted, or may have been. It may be a part of
// what the request has written.
func (v *Visit) Replicated() bool {
	v.files.mu.Lock()
	defer v.files.mu.Unlock()
	return v.files.commits != v.commits
}

// State returns a number that grows whenever the sidecar has changed the key's files.
func (v *Visit) State() uint64 { return v.generation }

// Undone returns a channel that is closed when the key's files are put back under the request.
func (v *Visit) Undone() <-chan struct{} { return v.undone }

// LastWrite returns when the service last wrote to the key's files, as far as that was replicated.
func (v *Visit) LastWrite() time.Time {
	v.files.mu.Lock()
	defer v.files.mu.Unlock()
	return v.files.written
}

// round is a replication for which responses wait.
type round struct {
	done       chan struct{} // closed when the fields below are set
	generation uint64
	err        error
}

// Settle returns once everything is replicated that the request may have written or read. After an error its response must not be
// sent. ctx belongs to the hold of the request, and does not end with the request.
func (v *Visit) Settle(ctx context.Context) error {
	k := v.files
	k.mu.Lock()
	if k.next == nil {
		k.next = &round{done: make(chan struct{})}
	}
	r := k.next
	k.mu.Unlock()
	select {
	case <-r.done:
	case k.turn <- struct{}{}:
		select {
		case <-r.done: // by another request, before this one got the turn
		default:
			k.run(ctx, r)
			k.restartLogs()
		}
		k.endTurn()
	}
	if r.err == nil && r.generation != v.generation {
		return k.errUndone()
	}
	return r.err
}

func errUndone() *api.Problem {
	return api.NewProblem(api.CodeWriteUndone, "the state of the key was put back to what all replicas have")
}

// run replicates for the responses that wait for r. The caller has the turn.
func (k *keyFiles) run(ctx context.Context, r *round) {
	k.mu.Lock()
	k.next = nil
	r.generation = k.generation
	inPlace := k.inPlace
	k.mu.Unlock()
	defer close(r.done)
	if !inPlace {
		r.err = k.errUndone()
		return
	}
	replicated, err := k.replicate(ctx)
	if err == nil && !replicated {
		err = k.slot.replicator.node.Read(ctx, k.key, func() error { return nil })
	}
	r.err = err
}
