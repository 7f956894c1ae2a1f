package nodesvc

import (
	"context"
	"time"

	"github.com/stead-io/stead/api"
)

// restrictionsWait is how long a node waits for a revision of the restrictions that the leader has named.
const restrictionsWait = 5 * time.Second

// AwaitRestrictions returns nil when the node has the limits and suspensions of a revision, or later ones. If it lacks them, it sends a
// heartbeat at once. Errors are *api.Problem.
func (n *Node) AwaitRestrictions(ctx context.Context, revision uint64) error {
	ctx, cancel := context.WithTimeout(ctx, restrictionsWait)
	defer cancel()
	for {
		changed := n.restrictions.Changed()
		if *n.restrictions.Revision() >= revision {
			return nil
		}
		n.membership.wake()
		select {
		case <-changed:
		case <-ctx.Done():
			return api.NewProblem(api.CodeNotConfirmed, "the node has not got the latest limits from the control plane")
		}
	}
}
