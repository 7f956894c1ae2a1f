package client

import (
	"context"
	"fmt"
	"net/url"

	"github.com/stead-io/stead/api"
)

// EraseKey is DeleteKey, but then has all nodes remove the key's bytes from their files. It also accepts a key that was deleted before. It
// does not wait for the nodes: ask Erasure until the status is no longer api.ErasureRunning.
func (c *Client) EraseKey(ctx context.Context, asked api.KeyDelete, progress func(api.KeyProgress)) (api.ErasureResponse, error) {
	return callWithProgress[api.ErasureResponse](ctx, c, post("erase the key", "/v1/keys/erase", asked), progress)
}

// Erasure returns an erasure that is in progress, or has ended lately.
func (c *Client) Erasure(ctx context.Context, id api.ChangeID) (api.Erasure, error) {
	return call[api.Erasure](ctx, c, get("read the erasure", fmt.Sprintf("/v1/keys/erasures/%d", id), nil))
}

// Erasures returns the erasures that are in progress.
func (c *Client) Erasures(ctx context.Context) (api.ErasureList, error) {
	return call[api.ErasureList](ctx, c, get("list erasures", "/v1/keys/erasures", nil))
}

// ReportErasures reports a node's results, if it has any, and returns the erasures that it has yet to confirm.
func (c *Client) ReportErasures(ctx context.Context, id api.NodeID, report api.ErasureReport) (api.ErasureTasks, error) {
	return call[api.ErasureTasks](ctx, c, post("report erasures", nodePath(id)+"/erasures", report))
}

// ErasedKeys returns the records of the erasures in a slot, or in all slots if that is nil.
func (c *Client) ErasedKeys(ctx context.Context, slot *api.Slot) (api.ErasedKeys, error) {
	query := url.Values{}
	if slot != nil {
		query.Set("slot", fmt.Sprint(*slot))
	}
	return call[api.ErasedKeys](ctx, c, get("list erased keys", "/v1/keys/erased", query))
}
