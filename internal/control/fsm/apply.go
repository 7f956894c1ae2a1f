package fsm

import (
	"fmt"

	"github.com/stead-io/stead/api"
)

// Result is what the proposer of a command receives.
type Result struct {
	// Problem is why the command was refused, or nil. A refused command changes only the index, the clock and State.Attempts.
	Problem *api.Problem
	Change  api.ChangeID // that the command made, 0 if none
	Version api.Version
	Index   uint64 // of the log entry
	Node    *Node  // of a registration
	Created bool   // the registration added a node
	Note    string
	Term    api.ArchiveTerm // that a BeginArchiveTerm has begun
	// Verdicts are the results of the proposals in a ProposeSlots, in the same order.
	Verdicts []api.ProposalResult
	// Replayed reports that this is the stored result of an earlier command with the same idempotency key.
	Replayed bool
}

// Apply returns the state after a log entry. The error is ErrUnknownCommand, or says that the entry is damaged. Then the
// process must stop, because it can no longer reach the same state as the other members.
func Apply(before *State, index uint64, entry []byte) (*State, Result, error) {
	header, command, err := Decode(entry)
	if err != nil {
		return nil, Result{}, err
	}
	if level := levelSetBy(command); level > LevelSupported {
		return nil, Result{}, fmt.Errorf("cannot raise the level to %d: %w", level, ErrUnknownCommand)
	}
	t := newTxn(before, index, header)
	stored, problem := t.state.StoredResult(t.header.Origin)
	if stored != nil {
		stored.Index = index
		return t.newState(), *stored, nil
	}
	if problem == nil {
		problem = t.run(command)
	}
	if problem != nil {
		t = newTxn(before, index, header)
		t.noteRefusal()
		return t.newState(), Result{Problem: problem, Version: before.Version(), Index: index}, nil
	}
	t.planAfterRecovery()
	t.lendSlots()
	t.followNodes()
	t.creditMoves()
	t.commit()
	t.recordHistory()
	t.result.Index = index
	t.state.results.store(t.header, t.result)
	return t.newState(), t.result, nil
}

// Preview returns the state and the result that a command would lead to, without adding to the ledger. The state itself does not change.
func (s *State) Preview(command Command) (*State, Result) {
	before := *s
	before.versions.records = before.versions.records.fork()
	t := newTxn(&before, s.Index+1, Header{})
	if problem := t.run(command); problem != nil {
		return s, Result{Problem: problem, Version: s.Version()}
	}
	t.lendSlots()
	t.followNodes()
	t.commit()
	return t.newState(), t.result
}

// run checks what all commands need, and applies the command.
func (t *txn) run(command Command) *api.Problem {
	if problem := t.state.CheckBase(t.header.BaseChange); problem != nil {
		return problem
	}
	if _, first := command.(Bootstrap); !first && t.state.Cluster == "" {
		return api.NewProblem(api.CodeConflict, "the cluster has not been bootstrapped yet")
	}
	if _, spec := specOf(command); spec.handsOver && !t.state.HandsOver() {
		return t.state.needsHandovers()
	}
	if ofKey, is := command.(keyCommand); is {
		if problem := CheckOwner(&t.state, ofKey.ownedName()); problem != nil {
			return problem
		}
	}
	return command.apply(t)
}

func (s *State) needsHandovers() *api.Problem {
	return api.NewProblem(api.CodeConflict, "this command needs state managed or hooks; the cluster has state %s, where slots move at once", s.Settings.State)
}

// CheckBase refuses a command if base is not the newest change, apart from incidental ones. A base of 0 is always accepted.
func (s *State) CheckBase(base api.ChangeID) *api.Problem {
	if base == 0 || s.changes.isNewest(base) {
		return nil
	}
	newest, problem := s.Change(s.changes.lastID)
	if problem != nil {
		return api.NewProblem(api.CodePrecondition, "there is no change yet, so %d cannot be the newest", base).InField("If-Match")
	}
	return api.NewProblem(api.CodePrecondition, "the newest change is %d (%s by %s), not %d", s.changes.lastID, newest.cause(), newest.Actor, base).
		InField("If-Match").WithNext("look at what changed: stead ring diff c%d c%d", base, s.changes.lastID)
}
