// Package nodeclient is the client with which the leader's own tasks reach the nodes. It takes the ring from the replicated state.
package nodeclient

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/reach"
	"github.com/stead-io/stead/internal/slotclient"
)

// The client keeps this many idle connections to a node, for this long.
const (
	idleConnectionsMax = 16
	idleTimeout        = 10 * time.Second
)

// Replica has the replicated state.
type Replica interface {
	State() *fsm.State
}

// Client can be used by several goroutines.
type Client struct {
	replica Replica
	nodes   *slotclient.Client

	mu   sync.Mutex
	view *ring.View
}

// New returns a Client, which the caller closes.
func New(replica Replica, security transport.Security, monitor *reach.Monitor) *Client {
	c := &Client{replica: replica}
	c.nodes = slotclient.New(slotclient.Config{
		Cluster: c, Scheme: security.Scheme(), Actor: "system", Monitor: monitor,
		Node: func(id api.NodeID) *http.Transport {
			via := security.Transport(transport.Identity{Role: transport.RoleNode, Name: string(id)})
			via.MaxIdleConnsPerHost, via.IdleConnTimeout = idleConnectionsMax, idleTimeout
			return via
		},
	}, nil)
	return c
}

// Nodes returns the client for slots, with the present ring.
func (c *Client) Nodes(ctx context.Context) (*slotclient.Client, error) {
	view, err := c.Ring(ctx)
	if err != nil {
		return nil, err
	}
	c.nodes.SetView(view)
	return c.nodes, nil
}

// Ring implements slotclient.Cluster. It builds the ring once for each version.
func (c *Client) Ring(context.Context) (_ *ring.View, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if state := c.replica.State(); c.view == nil || c.view.Table.Version != state.Version() {
		c.view, err = ring.NewView(state.Settings, state.Ring().Table())
	}
	return c.view, err
}

// Close closes the connections that are not in use.
func (c *Client) Close() { c.nodes.Close() }
