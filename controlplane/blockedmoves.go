package controlplane

import (
	"context"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/history"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/planner"
)

const (
	// unblockAfter is how long a node must be down before moves of slots no longer wait for it. A restart is shorter.
	unblockAfter = 10 * time.Second
	// unblockInterval is the time between two searches for such moves. A search reads all slots.
	unblockInterval = time.Second
)

// detours lets changes end although a node is down, and gives the node its share of the ring back when it returns. Only the
// leader has one. After an election, a node that returns keeps what it has, until the ring is planned for another reason.
type detours struct {
	searched time.Time
	around   map[api.NodeID]bool // nodes that lost places to other nodes
}

// unblockMoves plans moves again that wait for a node that is down. A new leader first waits for the nodes' beats.
func (l *leader) unblockMoves(ctx context.Context, now time.Time) {
	l.giveBack(ctx, now)
	if now.Sub(l.detours.searched) < unblockInterval || l.trackers.leadingFor(now) < l.config.electionMax(replanAfterElection) {
		return
	}
	l.detours.searched = now
	found, detour := planner.Unblock(l.local.State(), l.config.replaceTimes().Moving, now)
	if !found {
		return
	}
	l.logger.Info("moves of slots no longer wait for nodes that are down", "nodes", detour.Around, "slots", detour.Slots)
	l.proposer.proposeTask(ctx, detour.Command)
	for _, id := range detour.Around {
		l.detours.passOver(id)
	}
	l.detours.searched = time.Time{} // slots of another change may wait, too
}

func (d *detours) passOver(id api.NodeID) {
	if d.around == nil {
		d.around = make(map[api.NodeID]bool)
	}
	d.around[id] = true
}

// notePlan notes the nodes that are down during the plan of a drain: they get none of the drained node's places.
func (d *detours) notePlan(state *fsm.State, changes []api.ChangeID) {
	isDrain := func(change *history.Change) bool {
		return change.Kind == "drain" && slices.Contains(changes, change.ID)
	}
	if !state.HandsOver() || !slices.ContainsFunc(state.History().Pending(), isDrain) {
		return
	}
	for _, node := range state.Nodes.List() {
		if node.Status == api.NodeDown {
			d.passOver(node.Registration.ID)
		}
	}
}

// giveBack requests an even ring once a node is back that lost places. Nodes that were out get their share anyway.
func (l *leader) giveBack(ctx context.Context, now time.Time) {
	state, back := l.local.State(), false
	for id := range l.detours.around {
		node := state.Nodes.Get(id)
		switch {
		case node == nil || node.Out || node.Draining:
			delete(l.detours.around, id)
		case node.Status == api.NodeUp && now.Sub(time.UnixMilli(node.Since)) >= l.config.planPolicy().Delay:
			delete(l.detours.around, id)
			back = true
		}
	}
	if back {
		l.proposer.proposeTask(ctx, ringstate.Rebalance{})
	}
}
