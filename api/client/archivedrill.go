package client

import (
	"context"

	"github.com/stead-io/stead/api"
)

// DrillArchive has the nodes compare keys from the archive with their live state, and returns how far they are. Repeat the request until
// the drill is done.
func (c *Client) DrillArchive(ctx context.Context, drill api.DrillRequest) (api.DrillProgress, error) {
	return call[api.DrillProgress](ctx, c, post("run a drill", "/v1/archive/drill", drill))
}
