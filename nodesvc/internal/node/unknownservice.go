package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/internal/node/membership"
)

// failIfServiceUnknown ends a new node whose service the cluster does not have. It would wait for a ring forever. A node that has had a
// ring does wait, because its members may be new ones that are about to be restored.
func (n *Node) failIfServiceUnknown(ctx context.Context) {
	ctx = client.WithConsistency(ctx, "stale")
	for attempt := 0; ; attempt++ {
		_, err := n.control.Cluster(ctx)
		if err == nil || n.View() != nil {
			return
		}
		if api.CodeOf(err) == api.CodeServiceUnknown {
			n.life.Fail(fmt.Errorf("cannot join as node %s: %w", n.config.ID, errors.Unwrap(err))) // without the request's purpose
			return
		}
		if pace.Sleep(ctx, membership.RegisterDelay(attempt)) != nil {
			return
		}
	}
}
