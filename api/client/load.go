package client

import (
	"context"

	"github.com/stead-io/stead/api"
)

// Load returns the load and the bytes of each node, and the busiest slots.
func (c *Client) Load(ctx context.Context) (api.ClusterLoad, error) {
	return call[api.ClusterLoad](ctx, c, get("read the load", "/v1/load", nil))
}

// Pins lists the pinned keys. [Client.Plan] changes them.
func (c *Client) Pins(ctx context.Context) (api.PinList, error) {
	return call[api.PinList](ctx, c, get("list the pins", "/v1/keys/pins", nil))
}
