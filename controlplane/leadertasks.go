package controlplane

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/planner"
	"github.com/stead-io/stead/internal/pace"
)

const (
	taskInterval = 50 * time.Millisecond
	// restInterval takes the place of taskInterval for an added service in which no short timeout runs.
	restInterval = 250 * time.Millisecond
	// pausePerNode, times the number of nodes and at most taskInterval, is how long the leader pauses between two rounds
	// of tasks. A round costs about a microsecond per node. While thousands of nodes register, each with an entry in the
	// log, a round after every entry would take all of the leader's time.
	pausePerNode        = 5 * time.Microsecond
	pauseMin            = 100 * time.Microsecond // a shorter pause costs more than it saves
	forgetInterval      = time.Minute
	establishRetryDelay = 50 * time.Millisecond
	progressInterval    = time.Second // between two records of how many slots the changes have yet to move
	// replanAfterElection is how long a new leader waits, at least, before it plans the slots of nodes that are down onto other
	// nodes. A node that is alive has then had twice the time it needs to send a beat. Replicas in sync do not wait for this:
	// they take over once the node has been silent for its ttl.
	replanAfterElection = 2 * api.TTLDefault
	// outAfterElection is the same for marking nodes as out. After a long stop of the whole cluster, all have been down for long
	// enough, and their machines do not start at the same moment.
	outAfterElection = time.Minute
	// reportTimeout is how long after a restore the leader makes no plans while running nodes have yet to report their slots.
	reportTimeout = 5 * time.Second
	// markedOutMax limits how many nodes are marked out in one round: each takes an entry in the log.
	markedOutMax = 16
)

// bySystem is the origin of commands that the control plane makes itself.
var bySystem = fsm.By("system")

// leaderState is what the handlers of requests share with the leader's tasks. It lasts for one term, and is not replicated.
type leaderState struct {
	trackers   *trackers
	pauses     *pauseWatch
	traffic    *trafficWindows
	cuts       cutWatch
	loads      loadWindow
	marks      newMarks
	shortDisks shortDisks
	builds     buildWatch
	drains     drainLeases
	hasSurvey  atomic.Bool   // a node has said since the last round that it is about to register
	wake       chan struct{} // capacity 1: the next round starts now
}

// leader does the work that only the Raft leader does, for one service. There is a new one for each term that this member leads.
type leader struct {
	leaderState
	*shared
	config   Config
	local    *localReplica
	proposer *proposer
	logger   *slog.Logger

	term     uint64
	proxies  []api.RosterEntry // with the marks of this service alone
	slow     slowLog
	probes   *probes
	connects sync.WaitGroup // attempts to connect to nodes and proxies whose processes may have ended
	// pendingSince is when this leader first saw each pending change. Clocks differ between leaders, so the delay of a plan
	// is measured by one clock only.
	pendingSince map[api.ChangeID]time.Time
	detours      detours
	storesSeen   time.Time // when relieveStores last did its work
	balancer     planner.Balancer
	balanced     time.Time // the same for balanceLoad
	steadiness   planner.Steadiness
	largeKeys    largeKeyHistory
	ordered      followerOrderCheck
}

// repeatTasks runs the leader's tasks when the state has changed, and at least every taskInterval.
func (l *leader) repeatTasks(ctx context.Context) {
	tick := time.NewTimer(0)
	defer tick.Stop()
	lastForget, lastRound, lastRecord := time.Now(), time.Now(), time.Time{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case <-l.local.Changed():
		case <-l.wake:
		}
		if time.Since(lastRound) > stallMax {
			_ = pace.Sleep(ctx, stallGrace)
		}
		if ctx.Err() != nil {
			return
		}
		now := l.pauses.noticeSuspension()
		lastRound = now
		l.local.lastLed.Store(now.UnixNano())
		l.followProxies(now)
		l.connectToLostNodes(ctx, now)
		l.connectToSilentProxies(ctx, now)
		l.runLeaderTasks(ctx, now)
		l.proposer.recordMarks(ctx, &l.marks, now, marksInterval)
		if now.Sub(lastRecord) >= progressInterval {
			l.trackers.recordProgress(l.local.State(), now)
			lastRecord = now
		}
		l.checkSlow(now)
		l.raiseLevel(ctx, now)
		nodes := l.local.State().Nodes.List()
		l.probes.sync(ctx, nodes)
		if now.Sub(lastForget) > forgetInterval {
			l.trackers.forget(l.local.State(), now)
			lastForget = now
		}
		tick.Reset(pace.Align(intervalFor(l.local.State())))
		if pause := min(taskInterval, time.Duration(len(nodes))*pausePerNode); pause >= pauseMin {
			_ = pace.Sleep(ctx, pause)
		}
	}
}

// intervalFor returns the longest time between two rounds of tasks. Only beats and checks end by a short timeout, and only pending changes
// wait for a delay. The first service also keeps the roster.
func intervalFor(state *fsm.State) time.Duration {
	isWatched := func(node *ringstate.Node) bool { return !node.Static() || node.Registration.Check != nil }
	if !state.Settings.Added || len(state.History().Pending()) > 0 || slices.ContainsFunc(state.Nodes.List(), isWatched) {
		return taskInterval
	}
	return restInterval
}

// wakeUp starts the next round of tasks now.
func (l *leaderState) wakeUp() {
	select {
	case l.wake <- struct{}{}:
	default: // a round is due already
	}
}

// runLeaderTasks proposes what is due: first which nodes are up or down, then the plans that depend on it.
func (l *leader) runLeaderTasks(ctx context.Context, now time.Time) {
	before := l.local.State()
	if transitions := l.trackers.findTransitions(before, &l.cuts, now); len(transitions) > 0 && l.proposer.proposeTask(ctx, ringstate.Status{Transitions: transitions}) {
		l.logTransitions(before, transitions)
	}
	l.markCutOff(ctx)
	l.markProxiesCutOff(ctx)
	l.markNodesSteady(ctx, now)
	l.markNodesOut(ctx, now)
	l.relieveStores(ctx, now)
	l.endRestartDrains(ctx, now)
	l.recordLargeKeys(ctx, now)
	state, leadingFor := l.local.State(), l.trackers.leadingFor(now)
	if l.hasSurvey.Swap(false) {
		l.pendingSince = nil
	}
	l.pendingSince = planner.FirstSeen(state, l.pendingSince, now)
	due := planner.NextActions(state, l.config.planPolicy(), l.pendingSince, now)
	due.Plan = planner.WithoutUncheckedJoins(state, due.Plan, func(node *ringstate.Node) bool { return l.holdsUpJoins(node, state.HandsOver()) })
	if state.Nodes.MayReport() && leadingFor < reportTimeout {
		return // it is not known yet which node holds which slot
	}
	if leadingFor < l.config.electionMax(replanAfterElection) && anyFailure(state, append(due.Plan, due.Hold...)) {
		return // too early to treat a node as lost
	}
	if len(due.Hold) > 0 {
		l.logger.Warn("too many nodes went down at once; their slots are not reassigned", "changes", formatChanges(due.Hold))
		l.proposer.proposeTask(ctx, ringstate.Hold{Changes: due.Hold, Reason: "too many nodes went down at once"})
		return // the next plan is made from a state that includes this
	}
	if len(due.Plan) > 0 {
		command, moved := planner.CommandWithLoads(state, due.Plan, l.sumLoads(state, now))
		l.logger.Info("ring planned", "changes", formatChanges(due.Plan), "moved", moved)
		l.detours.notePlan(state, due.Plan)
		l.proposer.proposeTask(ctx, command)
		return
	}
	l.unblockMoves(ctx, now)
	l.balanceLoad(ctx, now)
	l.orderFollowers(ctx, now)
}

// markNodesSteady lets nodes that were silent have their slots back.
func (l *leader) markNodesSteady(ctx context.Context, now time.Time) {
	steady := l.steadiness.Due(l.local.State(), l.config.planPolicy(), now)
	if len(steady) > 0 {
		l.proposer.proposeTask(ctx, ringstate.MarkSteady{Nodes: steady})
	}
}

// markNodesOut marks nodes as out that have been down for ReplaceAfter or ReplaceLastAfter, so that others get their slots. A
// new leader first waits for the nodes' beats.
func (l *leader) markNodesOut(ctx context.Context, now time.Time) {
	timeToStart := min(outAfterElection, cmp.Or(l.config.ReplaceLastAfter, l.config.ReplaceAfter))
	if l.trackers.leadingFor(now) < l.config.electionMax(max(replanAfterElection, timeToStart)) {
		return
	}
	for _, out := range planner.NodesToReplace(l.local.State(), l.config.replaceTimes(), now, markedOutMax) {
		l.proposer.proposeTask(ctx, out)
	}
}

// anyFailure reports whether one of the changes gives the slots of a failed node to others.
func anyFailure(state *fsm.State, ids []api.ChangeID) bool {
	for _, id := range ids {
		if change, problem := state.History().Change(id); problem == nil && planner.IsEviction(state, change) {
			return true
		}
	}
	return false
}

// formatChanges lists changes for the log, shortened if there are many.
func formatChanges(ids []api.ChangeID) string {
	const listedMax = 8
	if len(ids) <= listedMax {
		return fmt.Sprint(ids)
	}
	return fmt.Sprintf("%d of %d to %d", len(ids), slices.Min(ids), slices.Max(ids))
}
