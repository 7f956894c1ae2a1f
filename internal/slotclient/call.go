package slotclient

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

type actorKey struct{}

// WithActor returns a context whose requests name another actor than that of the Config.
func WithActor(ctx context.Context, actor string) context.Context {
	return context.WithValue(ctx, actorKey{}, actor)
}

func (c *Client) actorOf(ctx context.Context) string {
	if actor, _ := ctx.Value(actorKey{}).(string); actor != "" {
		return actor
	}
	return c.config.Actor
}

// Request is a request for a path below api.NodeKeysPath.
type Request struct {
	Method string
	Target string // the path with its query
	Body   any    // sent as JSON, unless it is nil
}

// KeyTarget returns a path with the query that names a key.
func KeyTarget(path string, key []byte) string { return fmt.Sprintf("%s?key_hex=%x", path, key) }

// Open sends a request to a node, and returns the response if its status is 2xx. The caller closes the body.
func (c *Client) Open(ctx context.Context, node ring.Node, r Request) (*http.Response, error) {
	var body []byte
	if r.Body != nil {
		var err error
		if body, err = json.Marshal(r.Body); err != nil {
			return nil, err
		}
	}
	request, err := http.NewRequestWithContext(ctx, r.Method, c.URL(node, r.Target), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	response, err := c.Ask(request, node.ID)
	if err != nil || response.StatusCode/100 == 2 {
		return response, err
	}
	defer response.Body.Close()
	return nil, KeyProblemOf(response, node.ID)
}

// KeyProblemOf is ProblemOf for a path below api.NodeKeysPath. Nodes that have these paths never respond with api.CodeNotFound.
func KeyProblemOf(response *http.Response, node api.NodeID) error {
	const why = "it runs an earlier version, or its service does not offer this"
	err := ProblemOf(response, node, why)
	if code := api.CodeOf(err); code == "" || code == api.CodeNotFound {
		return api.NewProblem(api.CodeUnsupported, "node %s does not know the request: %s", node, why)
	}
	return err
}

// IsUnsent reports whether the error of a request says that there was no connection, so that the node has not got it.
func IsUnsent(err error) bool {
	failure, isNetwork := errors.AsType[*net.OpError](err)
	return isNetwork && failure.Op == "dial"
}

// Call is Open for a response in JSON. It ignores the response if result is nil.
func (c *Client) Call(ctx context.Context, node ring.Node, r Request, result any) error {
	response, err := c.Open(ctx, node, r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if result != nil {
		if err := json.NewDecoder(response.Body).Decode(result); err != nil {
			return fmt.Errorf("%w: the response of node %s is incomplete: %w", ErrAgain, node.ID, err)
		}
	}
	_, _ = io.CopyN(io.Discard, response.Body, 4<<10) // its end, so that the connection can be used again
	return nil
}

// CallSlot is Call for the node that serves a slot. It repeats the request as Retry does, also if the outcome is not known.
func (c *Client) CallSlot(ctx context.Context, slot api.Slot, r Request, result any) error {
	return c.Retry(ctx, slot, func(node ring.Node) error { return c.Call(ctx, node, r, result) })
}
