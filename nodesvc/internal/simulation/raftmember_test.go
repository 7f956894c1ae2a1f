package simulation

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/cuts"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/liveness"
	"github.com/stead-io/stead/internal/control/planner"
	"github.com/stead-io/stead/internal/pace"
)

// The values of package controlplane, except for replaceAfter and unblockAfter, which are much shorter.
const (
	taskInterval        = 50 * time.Millisecond
	marksInterval       = 500 * time.Millisecond
	replanAfterElection = 2 * api.TTLDefault
	reportTimeout       = 5 * time.Second
	replaceAfter        = 8 * time.Second
	unblockAfter        = 3 * time.Second
	pollMax             = 45 * time.Second
	coalesce            = 20 * time.Millisecond
)

var policy = planner.Policy{Delay: 200 * time.Millisecond, EvictShare: 0.5, EvictWindow: time.Minute}

// raftMember is a member of the control plane, with what it knows only as the leader. The control plane's mutex guards
// everything except host.
type raftMember struct {
	controlPlane *controlPlane
	host         host
	applied      int  // number of entries
	diskHangs    bool // it sends heartbeats and receives beats, but stores no entries

	tracker    *liveness.Tracker
	watch      *cuts.Watch
	steadiness planner.Steadiness
	elected    time.Time
	generation uint64
	seen       map[api.ChangeID]time.Time
	marks      map[api.NodeID]ringstate.NodeMark // as reported
	marked     time.Time                         // when marks were proposed last
	skew       time.Duration                     // error of the wall clock
	rate       float64                           // speed of the monotonic clock
}

// startLeading starts a term, with random clock errors.
func (m *raftMember) startLeading(random *rand.Rand) {
	now := time.Now()
	m.skew = time.Duration(random.Int64N(int64(20*time.Minute))) - 10*time.Minute
	m.rate = 0.7 + 0.6*random.Float64()
	m.steadiness, m.watch = planner.Steadiness{}, cuts.NewWatch(policy.SteadyAfter())
	m.elected, m.seen = now, make(map[api.ChangeID]time.Time)
	m.tracker, m.marks, m.marked = liveness.NewTracker(now), make(map[api.NodeID]ringstate.NodeMark), time.Time{}
}

func (m *raftMember) state() *fsm.State { return m.controlPlane.states[m.applied] }

// wallClock may be wrong, and may jump.
func (m *raftMember) wallClock() time.Time { return time.Now().Add(m.skew) }

// monotonicClock runs too fast or too slow.
func (m *raftMember) monotonicClock() time.Time {
	return m.elected.Add(time.Duration(float64(time.Since(m.elected)) * m.rate))
}

// runTasks does what controlplane's runLeaderTasks does, but proposes at most one command: the next call sees its
// effect.
func (m *raftMember) runTasks() {
	c := m.controlPlane
	c.mu.Lock()
	if c.leader != m || c.network.isPaused(m.host) {
		c.mu.Unlock()
		return
	}
	command := m.nextCommand()
	c.mu.Unlock()
	if command != nil {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_, _ = c.propose(ctx, m, "system", command)
	}
}

func (m *raftMember) nextCommand() fsm.Command {
	state, now := m.state(), m.monotonicClock()
	if state.Cluster == "" {
		return nil
	}
	if transitions := m.findTransitions(state, now); len(transitions) > 0 {
		return ringstate.Status{Transitions: transitions}
	}
	if mark := m.findCuts(state, now); mark != nil {
		return mark
	}
	if steady := m.steadiness.Due(state, policy, now); len(steady) > 0 && !m.controlPlane.keepsUnsteady.Load() {
		return ringstate.MarkSteady{Nodes: steady}
	}
	if marks := m.newMarks(state); len(marks) > 0 && now.Sub(m.marked) >= marksInterval {
		m.marked = now
		return ringstate.Marks{Marks: marks}
	}
	ledFor := now.Sub(m.elected)
	if ledFor >= replanAfterElection {
		if outs := planner.NodesToReplace(state, planner.ReplaceTimes{Any: replaceAfter}, m.wallClock(), 1); len(outs) > 0 {
			return outs[0]
		}
	}
	m.seen = planner.FirstSeen(state, m.seen, now)
	due := planner.NextActions(state, policy, m.seen, now)
	if state.Nodes.MayReport() && ledFor < reportTimeout {
		return nil
	}
	if ledFor < replanAfterElection && slices.ContainsFunc(append(due.Plan, due.Hold...), func(id api.ChangeID) bool {
		change, problem := state.History().Change(id)
		return problem == nil && planner.IsEviction(state, change)
	}) {
		return nil
	}
	switch {
	case len(due.Hold) > 0:
		return ringstate.Hold{Changes: due.Hold, Reason: "too many nodes went down at once"}
	case len(due.Plan) > 0:
		command, _ := planner.Command(state, due.Plan)
		return command
	case ledFor < replanAfterElection:
		return nil
	}
	if found, detour := planner.Unblock(state, unblockAfter, m.wallClock()); found {
		return detour.Command
	}
	return nil
}

func (m *raftMember) findTransitions(state *fsm.State, now time.Time) (transitions []ringstate.Transition) {
	m.connectToNodes(state, now)
	var subjects []liveness.Node
	for _, node := range state.Nodes.List() {
		id := node.Registration.ID
		subjects = append(subjects, liveness.Node{
			ID: id, Session: node.Session, Status: node.Status, TTL: time.Duration(node.Registration.TTL),
			FailsOver: m.tracker.Refuses(id) && state.Ring().FailsOver(node, m.tracker.Refuses),
		})
	}
	if m.generation != state.Generation {
		m.tracker.ResetTimers(now)
		m.generation = state.Generation
	}
	for _, found := range m.tracker.Transitions(subjects, now) {
		transitions = append(transitions, ringstate.Transition{
			Node: found.ID, Session: found.Session, Status: found.Status, Left: found.Left, Ended: found.Ended, Reason: found.Reason,
			Silent: found.Silent,
		})
	}
	return transitions
}

// connectToNodes tries to connect to all nodes, without waiting for other nodes to report that one is lost.
func (m *raftMember) connectToNodes(state *fsm.State, now time.Time) {
	for _, node := range state.Nodes.List() {
		if id := node.Registration.ID; node.Status != api.NodeDown {
			m.tracker.RecordConnect(id, node.Session, m.controlPlane.network.refuses(m.host, host(id)), now)
		}
	}
}

// The following methods respond to nodes, as controlplane/internal/httpapi does.

func (m *raftMember) register(ctx context.Context, asked api.Registration) (api.RegisterResponse, error) {
	result, err := m.controlPlane.propose(ctx, m, "node "+string(asked.ID), ringstate.Register{Registration: asked})
	if err != nil {
		return api.RegisterResponse{}, err
	}
	m.controlPlane.mu.Lock()
	defer m.controlPlane.mu.Unlock()
	if m.tracker != nil {
		m.tracker.RecordBeat(asked.ID, m.monotonicClock(), nil)
	}
	return api.RegisterResponse{
		Session: result.Node.Session, Version: result.Version, Report: m.state().Ring().InRecovery(), Cursor: cursorIn(result.Node.Session),
		Mark: result.Node.Mark,
	}, nil
}

// cursorIn returns the log position at which a session began, which is part of its id.
func cursorIn(session api.SessionID) api.SlotCursor {
	generation, index, _ := strings.Cut(string(session), "-")
	g, errG := strconv.ParseUint(generation, 10, 64)
	i, errI := strconv.ParseUint(index, 10, 64)
	if err := errors.Join(errG, errI); err != nil {
		panic(err)
	}
	return api.SlotCursor{Generation: g, Index: i}
}

func (m *raftMember) beat(id api.NodeID, beat api.Beat) error {
	c := m.controlPlane
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leader != m {
		return noLeader()
	}
	node := m.state().Nodes.Get(id)
	switch {
	case node == nil:
		return api.NewProblem(api.CodeNodeUnknown, "no node %s is registered", id)
	case beat.Session != node.Session:
		return api.NewProblem(api.CodeUnknownSession, "node %s has registered again since", id)
	case beat.Leaving:
		m.tracker.RecordStop(id, node.Session)
	default:
		m.tracker.RecordBeat(id, m.monotonicClock(), nil)
		m.watch.RecordNode(id, beat, m.monotonicClock())
		m.marks[id] = ringstate.NodeMark{Node: id, Session: beat.Session, Mark: beat.Mark}
	}
	return nil
}

func (m *raftMember) report(ctx context.Context, id api.NodeID, session api.SessionID, version api.Version, configs []api.SlotConfig) error {
	m.controlPlane.mu.Lock()
	report := m.state().Ring().ReportOfConfigs(id, session, version, configs)
	m.controlPlane.mu.Unlock()
	_, err := m.controlPlane.propose(ctx, m, "node "+string(id), report)
	return err
}

func (m *raftMember) proposeSlots(ctx context.Context, asked ringstate.ProposeSlots, peersHeard int) (api.ProposalResults, error) {
	if m.delaysDrops(asked, peersHeard) {
		return api.ProposalResults{}, api.NewProblem(api.CodeConflict, "the primary may be cut off")
	}
	result, err := m.controlPlane.propose(ctx, m, "node "+string(asked.Node), asked)
	if err != nil {
		return api.ProposalResults{}, err
	}
	m.controlPlane.mu.Lock()
	defer m.controlPlane.mu.Unlock()
	return api.ProposalResults{Version: result.Version, Cursor: cursorOf(m.state()), Verdicts: result.Verdicts}, nil
}

func cursorOf(state *fsm.State) api.SlotCursor {
	return api.SlotCursor{Generation: state.Generation, Index: state.Index}
}

// feed is a long-poll for the slots' configurations. It returns those that this member has applied.
func (m *raftMember) feed(ctx context.Context, after api.SlotCursor) (api.SlotFeed, error) {
	ctx, cancel := context.WithTimeout(ctx, pollMax)
	defer cancel()
	for {
		m.controlPlane.mu.Lock()
		state, changed := m.state(), m.controlPlane.changed
		m.controlPlane.mu.Unlock()
		other := state.Generation != after.Generation
		if state.Cluster != "" && (other || state.Slots.Index() > after.Index) {
			return api.SlotFeed{
				Cluster: state.Cluster, Version: state.Version(), Cursor: cursorOf(state), Full: other,
				Settings: state.Settings, Nodes: state.Nodes.SlotNodes(), Slots: state.Ring().SlotsSince(after.Index, other),
			}, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return api.SlotFeed{}, ctx.Err()
		}
		_ = pace.Sleep(ctx, coalesce)
	}
}
