package slotclient

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"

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

// Request is a request for a node.
type Request struct {
	Method  string
	Target  string // the path with its query
	Header  http.Header
	Body    any       // sent as JSON, unless it is nil
	Content io.Reader // sent in place of Body, unless it is nil
	Size    int64     // of Content, in bytes; 0: not known
	IsWrite bool      // Config.BeforeWrite is called first
	Status  int       // that means success; 0: any 2xx
	// Unsupported says why a node may not know the request. If it is empty, as for the paths below api.NodeKeysPath, such a node's
	// error is a problem with api.CodeUnsupported.
	Unsupported string
}

// KeyTarget returns a path, which may have a query, with the parameter that names a key.
func KeyTarget(path string, key []byte) string {
	if strings.Contains(path, "?") {
		return fmt.Sprintf("%s&key_hex=%x", path, key)
	}
	return fmt.Sprintf("%s?key_hex=%x", path, key)
}

// Open sends a request to a node, and returns the response if its status means success. The caller closes the body.
func (c *Client) Open(ctx context.Context, node ring.Node, r Request) (*http.Response, error) {
	request, err := r.build(ctx, c.URL(node, r.Target))
	if err != nil {
		return nil, err
	}
	send := c.Ask
	if r.IsWrite {
		send = c.Send
	}
	response, err := send(request, node.ID)
	if err != nil || response.StatusCode == r.Status || r.Status == 0 && response.StatusCode/100 == 2 {
		return response, err
	}
	defer response.Body.Close()
	if r.Unsupported == "" {
		return nil, keyProblemOf(response, node.ID)
	}
	return nil, ProblemOf(response, node.ID, r.Unsupported)
}

func (r Request) build(ctx context.Context, url string) (*http.Request, error) {
	if r.Content == nil && r.Body != nil {
		body, err := json.Marshal(r.Body)
		if err != nil {
			return nil, err
		}
		r.Content = bytes.NewReader(body)
	}
	request, err := http.NewRequestWithContext(ctx, r.Method, url, r.Content)
	if err != nil {
		return nil, err
	}
	request.ContentLength = cmp.Or(r.Size, request.ContentLength)
	maps.Copy(request.Header, r.Header)
	return request, nil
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
