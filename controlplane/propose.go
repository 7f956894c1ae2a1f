package controlplane

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/internal/consensus"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/planner"
)

// proposer puts commands into the replicated log. It implements httpapi.Proposer.
type proposer struct {
	local       *localReplica
	policy      planner.Policy
	replanAfter time.Duration // see replanAfterElection
	logger      *slog.Logger

	// proposing is held for reading while a command is proposed, and for writing by ProposeExclusive.
	proposing sync.RWMutex
}

// Propose replicates a command and returns its result, or the problem for which the state machine refused it.
func (p *proposer) Propose(ctx context.Context, origin fsm.Origin, command fsm.Command) (fsm.Result, error) {
	p.recordMarksBefore(ctx, command)
	p.proposing.RLock()
	defer p.proposing.RUnlock()
	return p.replicate(origin, command)
}

// ProposeExclusive makes a command from the current state and replicates it. No other command is proposed between the two:
// otherwise a plan could fail again and again because nodes register in the meantime. If plan returns nil, nothing is
// proposed.
func (p *proposer) ProposeExclusive(_ context.Context, origin fsm.Origin, plan func(*fsm.State) (fsm.Command, error)) (fsm.Result, error) {
	p.proposing.Lock()
	defer p.proposing.Unlock()
	command, err := plan(p.local.State())
	if err != nil || command == nil {
		return fsm.Result{}, err
	}
	return p.replicate(origin, command)
}

// proposeTask proposes a command of the leader, and reports whether it was applied. If not, the next round finds the task still due.
func (p *proposer) proposeTask(ctx context.Context, command fsm.Command) bool {
	_, err := p.Propose(ctx, bySystem, command)
	p.logRefusal(command, err)
	return err == nil
}

// proposeTaskExclusive is proposeTask for a command that is right only for the state from which it was made. plan may return nil.
func (p *proposer) proposeTaskExclusive(ctx context.Context, plan func(*fsm.State) fsm.Command) {
	var command fsm.Command
	_, err := p.ProposeExclusive(ctx, bySystem, func(state *fsm.State) (fsm.Command, error) {
		command = plan(state)
		return command, nil
	})
	p.logRefusal(command, err)
}

func (p *proposer) logRefusal(command fsm.Command, err error) {
	problem, isProblem := errors.AsType[*api.Problem](err)
	isTemporary := isProblem && problem.Retryable()
	if err != nil && !isTemporary {
		p.logger.Warn("a command of the leader was refused", "command", fmt.Sprintf("%T", command), "error", err)
	}
}

func (p *proposer) replicate(origin fsm.Origin, command fsm.Command) (fsm.Result, error) {
	replica := p.local.raft.Load()
	if replica == nil {
		return fsm.Result{}, noLeader()
	}
	entry, err := fsm.Encode(fsm.At(time.Now(), origin), command)
	if err != nil {
		return fsm.Result{}, err
	}
	response, err := replica.Propose(fsm.For(p.local.State(), entry))
	if err != nil {
		return fsm.Result{}, asProblem(err)
	}
	result, ok := response.(fsm.Result)
	if !ok {
		return fsm.Result{}, errors.New("the state machine has stopped")
	}
	if result.Problem != nil {
		return fsm.Result{}, result.Problem
	}
	return result, nil
}

func noLeader() *api.Problem {
	return api.NewProblem(api.CodeNoLeader, "this member is not the leader and knows of no leader now")
}

func asProblem(err error) error {
	switch {
	case errors.Is(err, consensus.ErrNotLeader), errors.Is(err, consensus.ErrClosed):
		return noLeader()
	case errors.Is(err, consensus.ErrAmbiguous):
		return api.NewProblem(api.CodeAmbiguous, "leadership was lost before the outcome was known")
	case errors.Is(err, consensus.ErrNoMajority):
		return api.NewProblem(api.CodeQuorumAtRisk, "too few of the remaining voters can store entries").
			WithNext("start a member that is down, or repair a disk that is full or hangs; stead doctor names them")
	default:
		return err
	}
}

// PlannableChanges lists the pending changes that a plan made from state now would include: joins without their usual delay,
// and the expiries that the eviction governor allows.
func (p *proposer) PlannableChanges(state *fsm.State, now time.Time) []api.ChangeID {
	policy := p.policy
	policy.Delay = 0
	isChecking := func(*ringstate.Node) bool { return false } // the operator does not wait for checks of links
	changes := planner.WithoutUncheckedJoins(state, planner.NextActions(state, policy, nil, now).Plan, isChecking)
	if leader := p.local.leading.Load(); leader != nil && leader.trackers.leadingFor(now) >= p.replanAfter {
		return changes
	}
	return slices.DeleteFunc(changes, func(id api.ChangeID) bool { return anyFailure(state, []api.ChangeID{id}) })
}
