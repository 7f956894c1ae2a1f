package consensus

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
)

// Propose replicates an entry and returns the result of the state machine's Apply. The outcome is known unless the error is
// ErrAmbiguous.
func (r *Replica) Propose(entry []byte) (result any, err error) {
	if err := r.calls.begin(); err != nil {
		return nil, err
	}
	defer r.calls.end()
	future := r.raft.Apply(entry, enqueueTimeout)
	if err := r.calls.await(future); err != nil {
		return nil, translateWrite(err)
	}
	return future.Response(), nil
}

// Barrier waits until everything committed in earlier terms is applied here. A new leader calls it once; before that,
// Linearize returns ErrNotLeader.
func (r *Replica) Barrier() error {
	if err := r.calls.begin(); err != nil {
		return err
	}
	defer r.calls.end()
	term := r.raft.CurrentTerm()
	if err := translate(r.calls.await(r.raft.Barrier(enqueueTimeout))); err != nil {
		return err
	}
	r.barrierTerm.Store(term)
	return nil
}

// Linearize waits until this member has applied everything that was committed before the call. It first confirms with a
// majority that this member still leads. The caller's function wait waits for an index to be applied, but not after Stopped.
func (r *Replica) Linearize(ctx context.Context, wait func(ctx context.Context, index uint64) error) error {
	if err := r.calls.begin(); err != nil {
		return err
	}
	defer r.calls.end()
	term, index := r.raft.CurrentTerm(), r.raft.CommitIndex()
	if !r.IsLeader() || r.barrierTerm.Load() != term {
		return ErrNotLeader
	}
	switch err := translate(r.calls.await(r.raft.VerifyLeader())); {
	case errors.Is(err, ErrAmbiguous): // a read has no outcome that could be unknown
		return ErrNotLeader
	case err != nil:
		return err
	}
	if r.raft.CurrentTerm() != term {
		return ErrNotLeader
	}
	return wait(ctx, index)
}

// translateWrite is translate for a proposal. Its outcome is ambiguous if Raft has stopped, because the entry may already be
// committed. It is ambiguous, too, if the log could not be written, perhaps because the disk is full: the log may still turn
// out to hold the entry when it is read again.
func translateWrite(err error) error {
	if known := translate(err); errors.Is(known, ErrNotLeader) {
		return known
	}
	return ErrAmbiguous
}

// translate turns Raft's errors into those of this package.
func translate(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrLeadershipLost):
		return ErrAmbiguous
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress), errors.Is(err, raft.ErrEnqueueTimeout):
		return ErrNotLeader
	case errors.Is(err, raft.ErrRaftShutdown):
		return ErrClosed
	default:
		return fmt.Errorf("cannot replicate: %w", err)
	}
}
