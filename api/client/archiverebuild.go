package client

import (
	"context"

	"github.com/stead-io/stead/api"
)

// BeginRebuild has the nodes refuse all keys until EndRebuild, so that no client sees a cluster that is filled only in part.
func (c *Client) BeginRebuild(ctx context.Context, rebuild api.ArchiveRebuild) (api.ChangeResponse, error) {
	return call[api.ChangeResponse](ctx, c, post("begin the rebuild", "/v1/archive/rebuild", rebuild))
}

// EndRebuild lets the nodes serve keys again. It returns when they know that; the note names those that do not.
func (c *Client) EndRebuild(ctx context.Context) (api.ChangeResponse, error) {
	return call[api.ChangeResponse](ctx, c, post("end the rebuild", "/v1/archive/rebuild/end", nil))
}
