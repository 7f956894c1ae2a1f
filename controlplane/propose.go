package controlplane

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/consensus"
	"github.com/stead-io/stead/controlplane/fsm"
	"github.com/stead-io/stead/controlplane/planner"
)

// Propose replicates a command and returns its result, or the problem for which the state machine refused it.
func (m *Member) Propose(ctx context.Context, origin fsm.Origin, command fsm.Command) (fsm.Result, error) {
	m.recordMarksBefore(ctx, command)
	m.proposing.RLock()
	defer m.proposing.RUnlock()
	return m.replicate(origin, command)
}

// ProposeExclusive makes a command from the current state and replicates it. No other command is proposed between the two:
// otherwise a plan could fail again and again because nodes register in the meantime. If plan returns nil, nothing is
// proposed.
func (m *Member) ProposeExclusive(_ context.Context, origin fsm.Origin, plan func(*fsm.State) (fsm.Command, error)) (fsm.Result, error) {
	m.proposing.Lock()
	defer m.proposing.Unlock()
	command, err := plan(m.State())
	if err != nil || command == nil {
		return fsm.Result{}, err
	}
	return m.replicate(origin, command)
}

func (m *Member) replicate(origin fsm.Origin, command fsm.Command) (fsm.Result, error) {
	replica := m.replica.Load()
	if replica == nil {
		return fsm.Result{}, noLeader()
	}
	level := m.State().Level
	if founding, ok := command.(fsm.Bootstrap); ok {
		level = max(level, founding.Level) // the command itself sets this level
	}
	if fsm.LevelOf(origin, command) > level {
		return fsm.Result{}, unsupportedLevel(level, origin, command)
	}
	entry, err := fsm.Encode(fsm.At(time.Now(), origin), command)
	if err != nil {
		return fsm.Result{}, err
	}
	response, err := replica.Propose(entry)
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

// unsupportedLevel refuses a command that some members may not know yet. If only a header of the request needs the
// higher level, the problem names that header: the client can repeat the request without it.
func unsupportedLevel(level int, origin fsm.Origin, command fsm.Command) *api.Problem {
	needed := fsm.LevelOf(origin, command)
	problem := api.NewProblem(api.CodeUnsupported, "the cluster is at level %d, this needs level %d", level, needed).
		WithNext("once every member runs this version: stead cluster set level=%d", needed)
	switch {
	case fsm.LevelOf(fsm.Origin{}, command) > level:
		return problem
	case origin.Key != "":
		return problem.InField(api.HeaderIdempotencyKey)
	default:
		return problem.InField("If-Match")
	}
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
	default:
		return err
	}
}

// Linearize waits until State holds everything that was committed before the call.
func (m *Member) Linearize(ctx context.Context) error {
	replica := m.replica.Load()
	if replica == nil {
		return noLeader()
	}
	return asProblem(replica.Linearize(ctx, m.awaitIndex))
}

func (m *Member) awaitIndex(ctx context.Context, index uint64) error {
	replica := m.replica.Load()
	for {
		changed := m.Changed()
		if replica.AppliedIndex() >= index {
			return nil
		}
		select {
		case <-changed:
		case <-time.After(time.Millisecond): // Raft's own entries do not change the state
		case <-replica.Stopped():
			return consensus.ErrClosed
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// PlannableChanges lists the pending changes that a plan made from state now would include: joins without their usual delay,
// and the expiries that the eviction governor allows.
func (m *Member) PlannableChanges(state *fsm.State, now time.Time) []api.ChangeID {
	policy := m.config.planPolicy()
	policy.Delay = 0
	changes := planner.NextActions(state, policy, nil, now).Plan
	if leader := m.leading.Load(); leader != nil && leader.trackers.leadingFor(now) >= m.config.electionMax(replanAfterElection) {
		return changes
	}
	return slices.DeleteFunc(changes, func(id api.ChangeID) bool { return anyFailure(state, []api.ChangeID{id}) })
}
