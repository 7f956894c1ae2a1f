package planner

import (
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

// Agenda is what the planner has to do now.
type Agenda struct {
	// Plan has the pending changes to plan now. It is empty if none is due.
	Plan []api.ChangeID
	// Hold has the failures of nodes that exceed what the eviction governor allows.
	Hold []api.ChangeID
	// Wait is the time until the next change is due. It is zero if none is waiting.
	Wait time.Duration
}

// FirstSeen returns when a leader first saw each pending change; for a join, since its node was last down. seen is the previous result, nil after an election.
func FirstSeen(state *fsm.State, seen map[api.ChangeID]time.Time, now time.Time) map[api.ChangeID]time.Time {
	next := make(map[api.ChangeID]time.Time)
	for _, change := range state.History().Pending() {
		next[change.ID] = now
		if earlier, known := seen[change.ID]; known && !(change.IsJoin() && isDown(state.Nodes.Get(change.Node))) {
			next[change.ID] = earlier
		}
	}
	return next
}

// NextActions returns what to do about the pending changes. Requests of operators and failures of nodes are due at once.
// Joins are due when this leader has seen no further one for Delay; that of a node that is down or cut off waits until the node is back,
// because it would get no slots. A node in maintenance counts as failed only after the maintenance.
func NextActions(state *fsm.State, policy Policy, seen map[api.ChangeID]time.Time, now time.Time) Agenda {
	var agenda Agenda
	var joins []api.ChangeID
	var lastJoin time.Time
	pending := state.History().Pending()
	allowed := 0
	if slices.ContainsFunc(pending, func(change *history.Change) bool { return IsEviction(state, change) }) {
		allowed = evictionBudget(state, policy, now)
	}
	for _, change := range pending {
		if left := maintenanceLeft(state, change, now); left > 0 {
			agenda.postpone(left)
			continue
		}
		switch {
		case AwaitsReports(state, change):
		case IsEviction(state, change) && allowed <= 0:
			agenda.Hold = append(agenda.Hold, change.ID)
		case IsEviction(state, change):
			allowed--
			agenda.Plan = append(agenda.Plan, change.ID)
		case change.IsJoin() && awaitsJoiners(state, change):
		case change.IsJoin():
			joins = append(joins, change.ID)
			if seen[change.ID].After(lastJoin) {
				lastJoin = seen[change.ID]
			}
		default:
			agenda.Plan = append(agenda.Plan, change.ID)
		}
	}
	if len(joins) == 0 {
		return agenda
	}
	if wait := lastJoin.Add(policy.Delay).Sub(now); wait > 0 {
		agenda.postpone(wait)
		return agenda
	}
	agenda.Plan = append(agenda.Plan, joins...)
	slices.Sort(agenda.Plan)
	return agenda
}

// awaitsJoiners reports whether a join has to wait for its nodes. A sync waits only for first checks, so that no dead server holds up the others.
func awaitsJoiners(state *fsm.State, change *history.Change) bool {
	return slices.ContainsFunc(change.Joiners(), func(id api.NodeID) bool {
		node := state.Nodes.Get(id)
		return isAway(node) && (node.Unchecked || change.Kind != api.ChangeKindSync)
	})
}

// sharingKinds are the operator's changes of the shares of all nodes.
var sharingKinds = []string{"rebalance", "weight", "zone"}

// AwaitsReports reports whether a change would move slots that recover. A plan would leave these out, and the change would be done at once.
func AwaitsReports(state *fsm.State, change *history.Change) bool {
	movesAny := change.EmptiesNode() || state.HandsOver() && slices.Contains(sharingKinds, change.Kind)
	return movesAny && change.Status == api.ChangePending && state.Slots.Recovering() > 0
}

func (a *Agenda) postpone(wait time.Duration) {
	if a.Wait == 0 || wait < a.Wait {
		a.Wait = wait
	}
}

// maintenanceLeft returns how long the expiry of a node has to wait for the end of its maintenance. The maintenance ends by
// the state's clock, which may be ahead of this leader's.
func maintenanceLeft(state *fsm.State, change *history.Change, now time.Time) time.Duration {
	if latest := state.Time(); latest.After(now) {
		now = latest
	}
	node := state.Nodes.Get(change.Node)
	if !change.IsExpiry() || node == nil || !node.Maintained(now) || state.Settings.Cache {
		return 0
	}
	return time.UnixMilli(node.Maintenance).Sub(now)
}

func isDown(node *ringstate.Node) bool { return node != nil && node.Status == api.NodeDown }

func isAway(node *ringstate.Node) bool {
	return node != nil && (node.Status == api.NodeDown || node.Unchecked || node.CutOff != "")
}

// WithoutUncheckedJoins returns the changes of a plan without any join if one of the joining nodes is still being checked, so that nodes
// which start together share the slots. In mode none, that includes a suspect node until it is up or down, because it would get none.
func WithoutUncheckedJoins(state *fsm.State, plan []api.ChangeID, isChecking func(*ringstate.Node) bool) []api.ChangeID {
	if len(plan) == 0 {
		return plan
	}
	joins, mustWait := make(map[api.ChangeID]bool), false
	for _, change := range state.History().Pending() {
		if !change.IsJoin() || !slices.Contains(plan, change.ID) {
			continue
		}
		for _, id := range change.Joiners() {
			node := state.Nodes.Get(id)
			if node == nil || isAway(node) {
				continue
			}
			joins[change.ID] = true
			mayHaveFailed := node.Status == api.NodeSuspect && !state.HandsOver()
			mustWait = mustWait || mayHaveFailed || isChecking(node)
		}
	}
	return slices.DeleteFunc(slices.Clone(plan), func(id api.ChangeID) bool { return mustWait && joins[id] })
}
