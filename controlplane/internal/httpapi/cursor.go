package httpapi

import (
	"context"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
)

// followerLagMax is how long a follower waits to apply what a client already knows from another member.
const followerLagMax = time.Second

// checkCursor refuses a poll whose cursor this cluster has not issued, because nothing newer might ever come. newest returns
// the newest cursor of a state. Cursors of other generations are accepted: the response to them is the whole state, at once.
func checkCursor(ctx context.Context, replica Replica, after api.Version, newest func(*fsm.State) api.Version) *api.Problem {
	foreign := isForeign(ctx, replica, func(state *fsm.State) bool {
		last := newest(state)
		return after.Generation != last.Generation || after.Number <= last.Number
	})
	if !foreign {
		return nil
	}
	return api.NewProblem(api.CodeVersionGone, "this cluster has not issued %s, which is from another cluster or an earlier one", after).
		InField("after").WithNext("poll without after")
}

// isForeign reports whether a cursor is from another cluster, or from an earlier one at the same address. issued reports
// whether a state is as new as the cursor. The leader knows at once, a follower after followerLagMax. A member that lags or
// has lost contact with the leader cannot know, and returns false.
func isForeign(ctx context.Context, replica Replica, issued func(*fsm.State) bool) bool {
	ctx, cancel := context.WithTimeout(ctx, followerLagMax)
	defer cancel()
	for {
		leads, changed := replica.IsLeader(), replica.Changed()
		if issued(replica.State()) || !replica.HasLeaderContact() {
			return false
		}
		if leads {
			return replica.Linearize(ctx) == nil && !issued(replica.State())
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return replica.CaughtUp()
		}
	}
}
