package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"

	"github.com/stead-io/stead/api"
)

// Register registers a node. The registration should have a Nonce, so that repeating it has no further effect.
func (c *Client) Register(ctx context.Context, registration api.Registration) (api.RegisterResponse, error) {
	return call[api.RegisterResponse](ctx, c, request{
		aim: fmt.Sprintf("register node %s", registration.ID), method: http.MethodPost, path: "/v1/nodes",
		body: registration, timeout: attemptTimeout,
	})
}

// Beat reports to the control plane that a node is running. It tries each member only once, because the next beat follows
// soon.
func (c *Client) Beat(ctx context.Context, id api.NodeID, beat api.Beat) (api.BeatResponse, error) {
	beaten, err := call[api.BeatResponse](ctx, c, request{
		aim: fmt.Sprintf("beat for node %s", id), method: http.MethodPost, path: nodePath(id) + "/beat",
		body: beat, timeout: beatTimeout, once: true,
	})
	c.latest.advance(beaten.Version)
	return beaten, err
}

// Nodes returns all nodes.
func (c *Client) Nodes(ctx context.Context) (api.NodeList, error) {
	return call[api.NodeList](ctx, c, get("list the nodes", "/v1/nodes", nil))
}

// Node returns one node.
func (c *Client) Node(ctx context.Context, id api.NodeID) (api.Node, error) {
	return call[api.Node](ctx, c, get(fmt.Sprintf("show node %s", id), nodePath(id), nil))
}

// Drain moves all slots off a node. The node stays registered.
func (c *Client) Drain(ctx context.Context, id api.NodeID) (api.ChangeResponse, error) {
	return call[api.ChangeResponse](ctx, c, post(fmt.Sprintf("drain node %s", id), nodePath(id)+"/drain", nil))
}

// DrainGone drains a node that is missing from its source, and sets its GoneSince. A node that drains already does not change.
func (c *Client) DrainGone(ctx context.Context, id api.NodeID) (api.ChangeResponse, error) {
	return c.drainFor(ctx, id, api.ReasonGone)
}

// SendReading takes the steps that follow from one reading of a source. It sends no idempotency key: use WithIfMatch.
func (c *Client) SendReading(ctx context.Context, reading api.SourceReading) (api.SourceResult, error) {
	return call[api.SourceResult](ctx, c, request{
		aim: "change the nodes of " + reading.Source, method: http.MethodPost, path: "/v1/sources/readings", body: reading, timeout: attemptTimeout,
	})
}

// DrainForRestart drains a node of rooms until it has restarted, or keeps it drained. See [api.ReasonRestart].
func (c *Client) DrainForRestart(ctx context.Context, id api.NodeID) (api.ChangeResponse, error) {
	return c.drainFor(ctx, id, api.ReasonRestart)
}

func (c *Client) drainFor(ctx context.Context, id api.NodeID, reason string) (api.ChangeResponse, error) {
	req := post(fmt.Sprintf("drain node %s", id), nodePath(id)+"/drain", nil)
	req.query = url.Values{"reason": {reason}}
	return call[api.ChangeResponse](ctx, c, req)
}

// Undrain allows a drained node to hold slots again.
func (c *Client) Undrain(ctx context.Context, id api.NodeID) (api.ChangeResponse, error) {
	return call[api.ChangeResponse](ctx, c, post(fmt.Sprintf("undrain node %s", id), nodePath(id)+"/undrain", nil))
}

// PatchNode changes a node's weight or zone.
func (c *Client) PatchNode(ctx context.Context, id api.NodeID, patch api.NodePatch) (api.ChangeResponse, error) {
	req := post(fmt.Sprintf("change node %s", id), nodePath(id), patch)
	req.method = http.MethodPatch
	return call[api.ChangeResponse](ctx, c, req)
}

// Remove removes a node. With force it does so even if the node has the last copy of some state, which is then lost.
func (c *Client) Remove(ctx context.Context, id api.NodeID, force bool) (api.ChangeResponse, error) {
	req := post(fmt.Sprintf("remove node %s", id), nodePath(id), nil)
	req.method = http.MethodDelete
	if force {
		req.query = url.Values{"force": {"lossy"}}
	}
	changed, repeated, err := callTracked[api.ChangeResponse](ctx, c, req)
	if repeated && api.CodeOf(err) == api.CodeNodeUnknown {
		return api.ChangeResponse{Note: "the node is removed; the response to the first attempt was lost"}, nil
	}
	return changed, err
}

func nodePath(id api.NodeID) string { return "/v1/nodes/" + url.PathEscape(string(id)) }

func get(aim, path string, query url.Values) request {
	return request{aim: aim, method: http.MethodGet, path: path, query: query, timeout: attemptTimeout}
}

func post(aim, path string, body any) request {
	return request{aim: aim, method: http.MethodPost, path: path, body: body, timeout: attemptTimeout, keyed: true}
}
