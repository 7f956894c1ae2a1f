package fsm

import (
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/archives"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
)

// Result is what the proposer of a command receives.
type Result struct {
	// Problem is why the command was refused, or nil. A refused command changes only the index, the clock and State.Attempts.
	Problem *api.Problem
	Change  api.ChangeID // that the command made, 0 if none
	Version api.Version
	Index   uint64          // of the log entry
	Node    *ringstate.Node // of a registration
	Created bool            // the registration added a node
	Note    string
	Term    api.ArchiveTerm // that a BeginArchiveTerm has begun
	// Verdicts are the results of the proposals in a ProposeSlots, in the same order.
	Verdicts []api.ProposalResult
	// Refused has the steps of a Reading that were not taken.
	Refused []api.SourceRefusal
	// Replayed reports that this is the stored result of an earlier command with the same idempotency key.
	Replayed bool
}

// Apply returns the state of a service that is alone after a log entry. The error is ErrUnknownCommand, or says that the entry is damaged. Then the
// process must stop, because it can no longer reach the same state as the other members.
func Apply(before *State, index uint64, entry []byte) (*State, Result, error) {
	header, command, err := decodeSupported(entry)
	if err != nil {
		return nil, Result{}, err
	}
	after, result := (&Cluster{services: []*State{before}}).applyTo(before, index, header, command)
	return after, result, nil
}

func decodeSupported(entry []byte) (Header, Command, error) {
	header, command, err := Decode(entry)
	if level := levelSetBy(command); level > api.LevelSupported {
		err = fmt.Errorf("cannot raise the level to %d: %w", level, ErrUnknownCommand)
	}
	return header, command, err
}

// applyTo returns the state of one service after a command.
func (c *Cluster) applyTo(before *State, index uint64, header Header, command Command) (*State, Result) {
	t := newTxn(before, index, header)
	t.cluster = c
	stored, problem := t.state.StoredResult(t.header.Origin)
	if stored != nil {
		stored.Index = index
		return t.newState(), *stored
	}
	if problem == nil {
		problem = t.run(command)
	}
	if problem == nil {
		problem = c.checkClaims(&t.state, command)
	}
	if problem != nil {
		t = newTxn(before, index, header)
		t.noteRefusal()
		return t.newState(), Result{Problem: problem, Version: before.Version(), Index: index}
	}
	t.ring.Settle()
	t.commit()
	t.ring.WriteLedger()
	result := t.result()
	result.Index = index
	t.state.results.store(t.header, result)
	return t.newState(), result
}

// Preview returns the state and the result that a command would lead to, without adding to the ledger. The state itself does not change.
func (s *State) Preview(command Command) (*State, Result) {
	before := *s
	before.history = before.history.Fork()
	t := newTxn(&before, s.Index+1, Header{})
	if problem := t.run(command); problem != nil {
		return s, Result{Problem: problem, Version: s.Version()}
	}
	t.ring.SettlePreview()
	t.commit()
	return t.newState(), t.result()
}

// run checks what all commands need, and gives the command to its part.
func (t *txn) run(command Command) *api.Problem {
	if problem := t.state.History().CheckBase(t.header.BaseChange); problem != nil {
		return problem
	}
	if _, first := command.(Bootstrap); !first && t.state.Cluster == "" {
		return api.NewProblem(api.CodeConflict, "the cluster has not been bootstrapped yet")
	}
	switch command := command.(type) {
	case ringstate.Command:
		return t.ring.Apply(command)
	case tenants.Command:
		return t.tenants.Apply(command)
	case archives.Command:
		return t.archives.Apply(command)
	case history.Command:
		return t.changes.Apply(command)
	case ownCommand:
		return command.apply(t)
	default:
		return api.NewProblem(api.CodeInvalid, "%T is not a command", command)
	}
}

// WithEdits returns the state after the edits, before any plan for it. Planners start from this state. Edits that cannot
// be made are left out of done and listed in refused. Nodes to be removed are still registered, but draining. The state
// itself does not change.
func (s *State) WithEdits(edits ringstate.Edits) (after *State, done ringstate.Edits, refused []ringstate.Refusal) {
	t := newTxn(s, s.Index+1, Header{})
	done, refused = t.ring.Edit(edits)
	return t.newState(), done, refused
}

// levelSetBy is the level that a command sets, 0 if it sets none.
func levelSetBy(command Command) int {
	switch command := command.(type) {
	case Bootstrap:
		return command.Level
	case Level:
		return command.Level
	default:
		return 0
	}
}
