// Package keyclient sends an operator's requests about keys to the sidecars that run a program for each.
package keyclient

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/internal/slotclient"
)

const unsupported = "it does not run a program for each key; start the nodes with stead sidecar --per-key, or with --files for import and export"

// Client sends these requests.
type Client struct{ Nodes *slotclient.Client }

// CheckOwnState refuses a key that only belongs to a group.
func (c Client) CheckOwnState(key []byte) error {
	if problem := c.Nodes.View().Settings.Groups.Check(key); problem != nil {
		return problem
	}
	return nil
}

// Open is slotclient.Client.Open for these requests.
func (c Client) Open(ctx context.Context, node ring.Node, r slotclient.Request) (*http.Response, error) {
	r.Unsupported = unsupported
	response, err := c.Nodes.Open(ctx, node, r)
	return response, explain(node, err)
}

// Call is Open for a response in JSON.
func (c Client) Call(ctx context.Context, node ring.Node, r slotclient.Request, result any) error {
	r.Unsupported = unsupported
	return explain(node, c.Nodes.Call(ctx, node, r, result))
}

// explain says what to do about a node that does not have a path.
func explain(node ring.Node, err error) error {
	if api.CodeOf(err) == api.CodeNotFound {
		return fmt.Errorf("node %s: %s", node.ID, unsupported)
	}
	return err
}

// Change sends a request to the node that serves a key.
func (c Client) Change(ctx context.Context, request slotclient.Request, key []byte) (change api.KeyChange, err error) {
	request.Target, request.IsWrite = slotclient.KeyTarget(request.Target, key), true
	err = c.Nodes.Retry(ctx, c.Nodes.View().Slot(key), func(node ring.Node) error {
		return c.Call(ctx, node, request, &change)
	})
	return change, err
}

// List returns the keys that a node lists for a query.
func (c Client) List(ctx context.Context, node ring.Node, query string) (keys []string, err error) {
	var list api.KeyList
	if err := c.Call(ctx, node, slotclient.Request{Method: http.MethodGet, Target: nodecall.KeysPath + query}, &list); err != nil {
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

// Awake returns the keys whose programs run or have crashed, in order. It fails unless the primaries of all slots respond.
func (c Client) Awake(ctx context.Context) (keys []string, err error) {
	var mu sync.Mutex
	missing := c.Nodes.AskPrimaries(ctx, slotclient.Rounds{Slots: c.Nodes.AllSlots(), EvenIfDown: true}, func(b *slotclient.Batch) error {
		found, err := c.List(ctx, b.Node, "")
		if err != nil {
			return err
		}
		b.Done(b.Slots...)
		mu.Lock()
		defer mu.Unlock()
		keys = append(keys, found...)
		return nil
	})
	if len(missing) > 0 {
		return nil, missing[0].Err
	}
	slices.Sort(keys)
	return keys, nil
}

var errUnknown = errors.New("it is not known whether the command has run, and whether its writes are replicated")

// Exec runs a command in a key's directory, and returns its exit status. It never runs the command twice.
func (c Client) Exec(ctx context.Context, key []byte, command api.Exec, stdout, stderr io.Writer) (status int, err error) {
	request := slotclient.Request{Method: http.MethodPost, Target: slotclient.KeyTarget(nodecall.KeyExecPath, key), Body: command, IsWrite: true}
	err = c.Nodes.Retry(ctx, c.Nodes.View().Slot(key), func(node ring.Node) error {
		response, err := c.Open(ctx, node, request)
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
		if err := events.Decode(&event); err != nil {
			return 0, fmt.Errorf("%w: %v", errUnknown, err)
		}
		if status, isLast, err := show(event, stdout, stderr); isLast {
			return status, err
		}
	}
}

// show writes the output of an event, or returns the command's result.
func show(event api.ExecEvent, stdout, stderr io.Writer) (status int, isLast bool, err error) {
	switch status = *cmp.Or(event.Status, new(0)); {
	case event.Problem != nil:
		return status, true, event.Problem
	case event.Status != nil:
		return status, true, nil
	case event.Release > 0:
		event.Stderr = fmt.Appendf(nil, "using release %d\n", event.Release)
	}
	_, outErr := stdout.Write(event.Stdout)
	_, err = stderr.Write(event.Stderr)
	err = errors.Join(outErr, err)
	return 0, err != nil, err
}
