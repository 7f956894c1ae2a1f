package client

import (
	"context"

	"github.com/stead-io/stead/api"
)

// RecordDataChange puts into the history what the actor does to the data on the nodes, or how that has ended.
func (c *Client) RecordDataChange(ctx context.Context, change api.DataChange) (api.ChangeResponse, error) {
	return call[api.ChangeResponse](ctx, c, post("write to the history", "/v1/ring/changes", change))
}

// RecreateSlots makes the slots begin empty whose stores have all been replaced. The history marks the change as lossy.
func (c *Client) RecreateSlots(ctx context.Context) (api.ChangeResponse, error) {
	return call[api.ChangeResponse](ctx, c, post("recreate the lost slots", slotsPath+"/recreate", nil))
}
