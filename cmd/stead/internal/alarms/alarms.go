// Package alarms lists and changes the alarms of a cluster's keys: requests that its service gets later. The nodes have them, each for the
// slots that it serves. What alarms are, and what happens to them, is up to package nodesvc.
package alarms

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/slotclient"
)

const (
	path = "/.stead/alarms"
	// pageSize is how many alarms a node lists at a time. Each may have a body of 64 KiB.
	pageSize = 100
	// callTimeout limits a request to a node. To pause all of its slots may take long.
	callTimeout = time.Minute
	// parallel is how many alarms are changed at a time.
	parallel = 32
)

// unsupported is why a node may refuse the requests of this package.
const unsupported = "it has no alarms; they need nodes of this version"

// Client sends requests about alarms to nodes.
type Client struct{ Nodes *slotclient.Client }

// Silent has the nodes that did not respond, or refused, and why. Slots that no node serves have the entry noNode.
type Silent map[api.NodeID]string

const noNode api.NodeID = "(no node)"

func silentOf(missing []slotclient.Missing) Silent {
	silent := make(Silent, len(missing))
	for _, m := range missing {
		silent[cmp.Or(m.Node, noNode)] = slotclient.Reason(m.Err)
	}
	return silent
}

// call sends a request to a node. The response goes to result, unless that is nil.
func (c Client) call(ctx context.Context, node ring.Node, query url.Values, action *api.AlarmAction, result any) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	request := slotclient.Request{Method: http.MethodGet, Target: path + "?" + query.Encode(), Unsupported: unsupported}
	if action != nil {
		request.Method, request.Body, request.IsWrite = http.MethodPost, action, true
	}
	return c.Nodes.Call(ctx, node, request, result)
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
	action := &api.AlarmAction{Do: do, Key: api.EncodeKey(key), Name: name}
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
