// Package keyclient sends an operator's requests about keys to the sidecars that run a program for each.
package keyclient

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/slotclient"
	"github.com/stead-io/stead/nodesvc/sidecar"
)

const unsupported = "it does not run a program for each key; start the nodes with stead sidecar --per-key, or with --files for import and export"

// Client sends these requests.
type Client struct{ Nodes *slotclient.Client }

// Request describes one.
type Request struct {
	Method, Target string // the path with its query
	Header         http.Header
	Body           io.Reader
	IsRead         bool // it changes nothing, whatever its method
}

// Send returns the response of a node if its status is 200.
func (c Client) Send(ctx context.Context, node ring.Node, r Request) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, r.Method, c.Nodes.URL(node, r.Target), r.Body)
	if err != nil {
		return nil, err
	}
	send := c.Nodes.Send
	if r.IsRead {
		send = c.Nodes.Ask
	}
	if r.Header != nil {
		request.Header = r.Header.Clone()
	}
	response, err := send(request, node.ID)
	if err != nil || response.StatusCode == http.StatusOK {
		return response, err
	}
	defer response.Body.Close()
	if err = slotclient.ProblemOf(response, node.ID, unsupported); api.CodeOf(err) == api.CodeNotFound {
		err = fmt.Errorf("node %s: %s", node.ID, unsupported)
	}
	return nil, err
}

// Call is Send for a response in JSON.
func (c Client) Call(ctx context.Context, node ring.Node, r Request, result any) error {
	response, err := c.Send(ctx, node, r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if err := json.NewDecoder(response.Body).Decode(result); err != nil {
		return fmt.Errorf("%w: the response of node %s is incomplete: %w", slotclient.ErrAgain, node.ID, err)
	}
	return nil
}

// Target returns a path, which may have a query, with the parameter for a key.
func Target(path string, key []byte) string {
	if strings.Contains(path, "?") {
		return fmt.Sprintf("%s&key_hex=%x", path, key)
	}
	return fmt.Sprintf("%s?key_hex=%x", path, key)
}

// Change sends a request without a body to the node that serves a key.
func (c Client) Change(ctx context.Context, method, path string, key []byte) (change api.KeyChange, err error) {
	err = c.Nodes.Retry(ctx, c.Nodes.View().Slot(key), func(node ring.Node) error {
		return c.Call(ctx, node, Request{Method: method, Target: Target(path, key)}, &change)
	})
	return change, err
}

// List returns the keys that a node lists for a query.
func (c Client) List(ctx context.Context, node ring.Node, query string) (keys []string, err error) {
	var list api.KeyList
	if err := c.Call(ctx, node, Request{Method: http.MethodGet, Target: sidecar.KeysPath + query}, &list); err != nil {
		return nil, err
	}
	for _, encoded := range list.Keys {
		key, err := api.DecodeKey(encoded)
		if err != nil {
			return nil, fmt.Errorf("node %s lists a malformed key: %w", node.ID, err)
		}
		keys = append(keys, string(key))
	}
	return keys, nil
}

// Awake returns the keys whose programs run or have crashed, on all nodes that serve slots.
func (c Client) Awake(ctx context.Context) (keys []string, err error) {
	table, asked := c.Nodes.View().Table, make(map[api.NodeID]bool)
	for slot := range table.Bits.Slots() {
		if node, isServed := table.Node(table.Primary(api.Slot(slot))); isServed && !asked[node.ID] {
			asked[node.ID] = true
			found, err := c.List(ctx, node, "")
			if err != nil {
				return nil, err
			}
			keys = append(keys, found...)
		}
	}
	return keys, nil
}

var errUnknown = errors.New("it is not known whether the command has run, and whether its writes are replicated")

// Exec runs a command in a key's directory, and returns its exit status. It never runs the command twice.
func (c Client) Exec(ctx context.Context, key []byte, command api.Exec, stdout, stderr io.Writer) (status int, err error) {
	body, err := json.Marshal(command)
	if err != nil {
		return 0, err
	}
	err = c.Nodes.Retry(ctx, c.Nodes.View().Slot(key), func(node ring.Node) error {
		response, err := c.Send(ctx, node, Request{Method: http.MethodPost, Target: Target(sidecar.KeyExecPath, key), Body: bytes.NewReader(body)})
		if errors.Is(err, slotclient.ErrAgain) && api.CodeOf(err) == "" {
			return fmt.Errorf("%w: %v", errUnknown, err)
		} else if err != nil {
			return err
		}
		defer response.Body.Close()
		status, err = readEvents(response.Body, stdout, stderr)
		return err
	})
	return status, err
}

func readEvents(body io.Reader, stdout, stderr io.Writer) (status int, err error) {
	for events := json.NewDecoder(body); ; {
		var event api.ExecEvent
		switch err := events.Decode(&event); {
		case err != nil:
			return 0, fmt.Errorf("%w: %v", errUnknown, err)
		case event.Problem != nil:
			return 0, event.Problem
		case event.Status != nil:
			return *event.Status, nil
		}
		_, outErr := stdout.Write(event.Stdout)
		if _, err := stderr.Write(event.Stderr); errors.Join(outErr, err) != nil {
			return 0, errors.Join(outErr, err)
		}
	}
}
