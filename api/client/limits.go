package client

import (
	"context"
	"encoding/hex"
	"net/url"

	"github.com/stead-io/stead/api"
)

// Limits returns the default limits, and the keys that have their own. With a key, it returns that key alone.
func (c *Client) Limits(ctx context.Context, key []byte) (api.LimitList, error) {
	query := url.Values{}
	if key != nil {
		query.Set("key_hex", hex.EncodeToString(key))
	}
	return call[api.LimitList](ctx, c, get("list the limits", "/v1/keys/limits", query))
}

// ChangeLimits changes the limits of a key, or the default. It returns when the nodes know them; the note names those that do not.
func (c *Client) ChangeLimits(ctx context.Context, change api.LimitChange) (api.ChangeResponse, error) {
	return call[api.ChangeResponse](ctx, c, post("change the limits", "/v1/keys/limits", change))
}

// SuspendKey suspends a key until ResumeKeys. It returns when the nodes know that; the note names those that do not.
func (c *Client) SuspendKey(ctx context.Context, suspension api.KeySuspension) (api.ChangeResponse, error) {
	return call[api.ChangeResponse](ctx, c, post("suspend the key", "/v1/keys/suspend", suspension))
}

// NodeRestrictions returns the suspended keys and the limits, for a node that has not registered yet.
func (c *Client) NodeRestrictions(ctx context.Context, id api.NodeID) (api.Restrictions, error) {
	return call[api.Restrictions](ctx, c, get("read the limits of keys", nodePath(id)+"/restrictions", nil))
}
