// Package alarms lists and changes the alarms of a cluster's keys: requests that its service gets later. The nodes have them, each for the
// slots that it serves. What alarms are, and what happens to them, is up to package nodesvc.
package alarms

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/slotclient"
	"github.com/stead-io/stead/nodesvc"
)

const (
	path = "/.stead/alarms"
	// pageSize is how many alarms a node lists at a time. Each may have a body of 64 KiB.
	pageSize = 100
	// callTimeout limits a request to a node. To pause all of its slots may take long.
	callTimeout = time.Minute
	// parallel is how many requests are sent at a time.
	parallel = 32
)

// unsupported is why a node may refuse the requests of this package.
const unsupported = "it has no alarms; they need nodes of this version"

// Client sends requests about alarms to nodes.
type Client struct{ Nodes *slotclient.Client }

// Silent has the nodes that did not respond, or refused, and why.
type Silent map[api.NodeID]string

func silentOf(failures map[api.NodeID]error) Silent {
	silent := make(Silent, len(failures))
	for id, err := range failures {
		silent[id] = strings.TrimPrefix(err.Error(), slotclient.ErrAgain.Error()+": ")
	}
	return silent
}

// call sends a request to a node. The response goes to result, unless that is nil.
func (c Client) call(ctx context.Context, node ring.Node, query url.Values, action *nodesvc.AlarmAction, result any) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	method, body := http.MethodGet, []byte(nil)
	if action != nil {
		method = http.MethodPost
		body, _ = json.Marshal(action) // no field can fail
	}
	request, err := http.NewRequestWithContext(ctx, method, c.Nodes.URL(node, path+"?"+query.Encode()), bytes.NewReader(body))
	if err != nil {
		return err
	}
	response, err := c.Nodes.Send(request, node.ID)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode/100 != 2 {
		return slotclient.ProblemOf(response, node.ID, unsupported)
	}
	if result == nil {
		return nil
	}
	if err := json.NewDecoder(response.Body).Decode(result); err != nil {
		return fmt.Errorf("%w: the response of node %s is incomplete: %w", slotclient.ErrAgain, node.ID, err)
	}
	_, _ = io.CopyN(io.Discard, response.Body, 4<<10) // its end, so that the connection can be used again
	return nil
}

// forServing calls ask for each node that serves slots, some at the same time. It returns the errors, and how many nodes there are.
func (c Client) forServing(ask func(ring.Node) error) (failures map[api.NodeID]error, nodes int) {
	table := c.Nodes.View().Table
	serving := make(map[ring.NodeIndex]ring.Node)
	for slot := range table.Bits.Slots() {
		index := table.Primary(api.Slot(slot))
		if node, held := table.Node(index); held {
			serving[index] = node
		}
	}
	var mu sync.Mutex
	failures = make(map[api.NodeID]error)
	each(serving, func(_ ring.NodeIndex, node ring.Node) {
		if err := ask(node); err != nil {
			mu.Lock()
			defer mu.Unlock()
			failures[node.ID] = err
		}
	})
	return failures, len(serving)
}

// each calls do for each entry, up to parallel at a time, and returns when all calls have.
func each[K comparable, V any](entries map[K]V, do func(K, V)) {
	var running sync.WaitGroup
	places := make(chan struct{}, parallel)
	for key, value := range entries {
		places <- struct{}{}
		running.Go(func() {
			defer func() { <-places }()
			do(key, value)
		})
	}
	running.Wait()
}

// OfKey returns all alarms of a key, by name.
func (c Client) OfKey(ctx context.Context, key []byte) (found []api.Alarm, err error) {
	query := url.Values{"key": {api.EncodeKey(key)}, "limit": {strconv.Itoa(pageSize)}}
	for {
		var list api.Alarms
		err := c.Nodes.Retry(ctx, c.Nodes.View().Slot(key), func(node ring.Node) error {
			list = api.Alarms{}
			err := c.call(ctx, node, query, nil, &list)
			for i := range list.Alarms {
				list.Alarms[i].Key, list.Alarms[i].Node = api.EncodeKey(key), node.ID
			}
			return err
		})
		if err != nil {
			return nil, err
		}
		found = append(found, list.Alarms...)
		if list.Next == "" {
			return found, nil
		}
		query.Set("after", list.Next)
	}
}

// Do carries out an action for a key. If the key no longer has the alarm, the error is a problem with api.CodeNotFound.
func (c Client) Do(ctx context.Context, key []byte, do, name string) error {
	action := &nodesvc.AlarmAction{Do: do, Key: api.EncodeKey(key), Name: name}
	attempts := 0
	err := c.Nodes.Retry(ctx, c.Nodes.View().Slot(key), func(node ring.Node) error {
		attempts++
		return c.call(ctx, node, nil, action, nil)
	})
	if attempts > 1 && do == "delete" && api.CodeOf(err) == api.CodeNotFound {
		return nil // an earlier attempt has deleted it
	}
	return err
}
