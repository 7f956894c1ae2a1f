package httpapi

import (
	"context"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/cuts"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/planner"
	"github.com/stead-io/stead/internal/pace"
)

// proofWait is how long a removal waits for the beats that prove other copies. A leader that was just elected has none yet.
const proofWait = 3 * api.NodeBeatInterval

// checkRemoval is planner.CheckRemoval with the beats that have just arrived. A node that is stopping proves nothing.
func checkRemoval(state *fsm.State, beats Beats, ids ...api.NodeID) *api.Problem {
	now := time.Now()
	return planner.CheckRemoval(state, ids, func(id api.NodeID) bool {
		ago, _, isKnown := beats.LastHeard(id, now)
		return isKnown && ago <= cuts.BeatGapMax && !beats.Stopping(id)
	})
}

// awaitOtherCopies waits until checkRemoval passes, for at most proofWait.
func awaitOtherCopies(ctx context.Context, replica Replica, beats Beats, id api.NodeID) {
	ctx, cancel := context.WithTimeout(ctx, proofWait)
	defer cancel()
	for checkRemoval(replica.State(), beats, id) != nil && pace.Sleep(ctx, api.NodeBeatInterval) == nil {
	}
}

// provingProposer checks a removal and proposes it in one step. Otherwise two removals could each count on the other's node.
type provingProposer struct {
	Proposer
	beats Beats
	node  api.NodeID
}

func (p provingProposer) Propose(ctx context.Context, origin fsm.Origin, removal fsm.Command) (fsm.Result, error) {
	return p.ProposeExclusive(ctx, origin, func(state *fsm.State) (fsm.Command, error) {
		if earlier, _ := state.StoredResult(origin); earlier != nil {
			return removal, nil // it only gets that result again
		}
		return removal, errorOrNil(checkRemoval(state, p.beats, p.node))
	})
}
