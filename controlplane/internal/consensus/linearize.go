package consensus

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
)

// Barrier waits until everything committed in earlier terms is applied here. A new leader calls it once; before that,
// Linearize returns ErrNotLeader.
func (r *Replica) Barrier() error {
	if err := r.calls.begin(); err != nil {
		return err
	}
	defer r.calls.end()
	term := r.Term()
	barrier := r.raft.Barrier(enqueueTimeout)
	if err := translate(r.calls.await(barrier)); err != nil {
		return err
	}
	if r.Term() != term {
		return ErrNotLeader
	}
	r.applied.advance(barrier.(raft.IndexFuture).Index())
	r.barrierTerm.Store(term)
	return nil
}

// Linearize waits until this member has applied everything that was committed before the call. It writes nothing.
//
// A majority of the voters must accept a heartbeat that was sent after the call began. None of them had then voted in a later term, so
// no other leader had committed anything (Ongaro's thesis, 6.4). One heartbeat serves all calls that began before it.
func (r *Replica) Linearize(ctx context.Context) error {
	if err := r.calls.begin(); err != nil {
		return err
	}
	defer r.calls.end()
	term := r.Term()
	if r.barrierTerm.Load() != term {
		return ErrNotLeader
	}
	committed := r.CommitIndex()
	fresh := acknowledgement{request: r.transport.acknowledgements.nextNumber()}
	r.requestHeartbeats()
	if err := r.awaitQuorum(ctx, term, r.latestServers, fresh); err != nil {
		return err
	}
	return r.awaitApplied(ctx, committed)
}

// requestHeartbeats has the leader send its next heartbeats at once. It does not wait: if Raft's main goroutine waits for the
// disk, the regular heartbeats serve.
func (r *Replica) requestHeartbeats() {
	select {
	case r.heartbeatsWanted <- struct{}{}:
	default:
	}
}

// sendRequestedHeartbeats runs until Raft has stopped. VerifyLeader sends the heartbeats, but its result proves nothing: Raft 1.7.3
// also counts responses to earlier requests, and those of members without a vote.
func (r *Replica) sendRequestedHeartbeats() {
	for {
		select {
		case <-r.heartbeatsWanted:
			_ = r.calls.await(r.raft.VerifyLeader())
		case <-r.Stopped():
			return
		}
	}
}

// awaitApplied waits until the state machine has every command up to a committed index. Raft's AppliedIndex does not tell that: it
// includes the entries that still wait for the state machine.
func (r *Replica) awaitApplied(ctx context.Context, index uint64) error {
	command, err := r.lastPendingCommand(index)
	if err != nil {
		return err
	}
	for {
		applied, changed := r.applied.get()
		if applied >= command {
			r.applied.advance(index) // so that the next call need not search the same entries
			return nil
		}
		select {
		case <-changed:
		case <-r.Stopped():
			return ErrClosed
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// lastPendingCommand returns the index of the last command up to an index, or 0 if that command is applied. The state machine does
// not see Raft's own entries, so no call can wait for those.
func (r *Replica) lastPendingCommand(index uint64) (uint64, error) {
	for applied, _ := r.applied.get(); index > applied; index-- {
		var entry raft.Log
		switch err := r.logs.GetLog(index, &entry); {
		case errors.Is(err, raft.ErrLogNotFound): // a snapshot has it, and all entries before it
			return 0, nil
		case err != nil:
			return 0, fmt.Errorf("cannot read log entry %d: %w", index, err)
		case entry.Type == raft.LogCommand:
			return index, nil
		}
	}
	return 0, nil
}
