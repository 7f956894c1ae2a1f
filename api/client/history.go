package client

import (
	"context"
	"encoding/hex"
	"maps"
	"net/url"
	"time"

	"github.com/stead-io/stead/api"
)

// RingChanges returns the newest changes of the ring, so that sign-ups do not hide them.
func (c *Client) RingChanges(ctx context.Context, limit int) (api.ChangeList, error) {
	return c.FindChanges(ctx, api.ChangeFilter{NoData: true}, 0, limit)
}

// FindChanges is Changes with a filter.
func (c *Client) FindChanges(ctx context.Context, filter api.ChangeFilter, before api.ChangeID, limit int) (api.ChangeList, error) {
	query := page(uint64(before), limit)
	maps.Copy(query, filter.Query())
	return call[api.ChangeList](ctx, c, get("list the changes", "/v1/ring/changes", query))
}

// PrimariesAt returns the nodes and the primary of each slot at a point of the history, or at present if the point is empty.
func (c *Client) PrimariesAt(ctx context.Context, at api.RingPoint) (api.RingPrimaries, error) {
	query := url.Values{}
	if at != "" {
		query.Set("at", string(at))
	}
	return call[api.RingPrimaries](ctx, c, get("show the earlier ring", "/v1/ring/primaries", query))
}

// LocateAt is Locate at a point of the history.
func (c *Client) LocateAt(ctx context.Context, key []byte, at api.RingPoint) (api.Location, error) {
	query := url.Values{"key_hex": {hex.EncodeToString(key)}, "at": {string(at)}}
	return call[api.Location](ctx, c, get("locate the key", "/v1/ring/locate", query))
}

// KeyMoves returns the moves of a key to other primaries, the newest first. before and limit are as for Versions.
func (c *Client) KeyMoves(ctx context.Context, key []byte, before uint64, limit int) (api.KeyMoveList, error) {
	query := page(before, limit)
	query.Set("key_hex", hex.EncodeToString(key))
	return call[api.KeyMoveList](ctx, c, get("list the moves of the key", "/v1/ring/moves", query))
}

// Timeline returns how many slots each node has served from one time to another. A zero time stands for the beginning of the history,
// or for the present.
func (c *Client) Timeline(ctx context.Context, since, until time.Time) (api.RingTimeline, error) {
	query := api.ChangeFilter{Since: since, Until: until}.Query()
	return call[api.RingTimeline](ctx, c, get("show the timeline", "/v1/ring/timeline", query))
}
