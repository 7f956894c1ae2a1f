package nodes

import (
	"context"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
)

// DrainForRestart drains a node of rooms, and returns the number of slots for which its restart should still wait. That is 0 if the node is
// of another kind or is down, or if no other node can take its slots. Call it again within api.RestartDrainLease until the node stops. The
// leader undrains the node afterwards.
func DrainForRestart(ctx context.Context, s *connection.Session, id api.NodeID) (slots int, err error) {
	ctx = client.WithConsistency(ctx, "linearizable")
	node, err := s.Client.Node(ctx, id)
	switch {
	case api.CodeOf(err) == api.CodeNodeUnknown:
		return 0, nil
	case err != nil || node.Kind() != api.KindRooms || node.Status == api.NodeDown:
		return 0, err
	}
	_, err = s.Client.DrainForRestart(ctx, id)
	if code := api.CodeOf(err); code == api.CodeLastNode || code == api.CodeConflict {
		s.Out.Say("the restart of %s ends its rooms, because no other node can take its slots", id)
		return 0, nil
	}
	return node.Slots, err
}
