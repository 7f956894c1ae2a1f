package controlplane

import (
	"context"
	"time"

	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/planner"
)

// followerOrderInterval is the least time between two checks of the followers' order. A check reads all slots.
const followerOrderInterval = time.Second

// followerOrderCheck says when the leader has last checked the order of the followers.
type followerOrderCheck struct {
	time  time.Time
	index uint64 // of the last change to nodes or slots before that
}

// orderFollowers keeps the wanted followers in an order in which no failure overloads a node.
func (l *leader) orderFollowers(ctx context.Context, now time.Time) {
	state := l.local.State()
	index := max(state.Slots.Index(), state.Ring().PlanBase())
	if index == l.ordered.index || now.Sub(l.ordered.time) < followerOrderInterval {
		return
	}
	l.ordered = followerOrderCheck{time: now, index: index}
	if _, found := planner.OrderFollowers(state); !found { // only otherwise do other commands have to wait
		return
	}
	l.proposer.proposeTaskExclusive(ctx, func(state *fsm.State) fsm.Command {
		if command, found := planner.OrderFollowers(state); found {
			return command
		}
		return nil
	})
}
