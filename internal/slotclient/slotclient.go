// Package slotclient sends an operator's requests to the nodes that serve slots. While a slot moves, or its node restarts, it tries
// again: Retry for one slot, and AskPrimaries for many. Open and Call send one request to one node.
package slotclient

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/internal/reach"
)

const (
	attemptsMax  = 60 // per slot: it may be moving, or its node restarting
	attemptDelay = 500 * time.Millisecond
)

// Cluster returns the current ring. *client.Client implements it.
type Cluster interface {
	Ring(context.Context) (*ring.View, error)
}

// Config configures a Client.
type Config struct {
	Cluster Cluster
	// Node returns a transport for requests to a node. With TLS, it verifies the node's id.
	Node   func(api.NodeID) *http.Transport
	Scheme string // of the nodes' URLs: http or https
	Actor  string // the operator's name; nodes reject requests without one
	// BeforeWrite, if not nil, is called before each request that changes something. If it fails, the request is not sent.
	BeforeWrite func() error
	// Monitor, if not nil, finds the nodes that do not respond to requests.
	Monitor *reach.Monitor
}

// Client sends requests to nodes. Its methods can be called from several goroutines.
type Client struct {
	config        Config
	watchInterval time.Duration

	mu         sync.Mutex
	view       *ring.View
	transports map[api.NodeID]*http.Transport
}

// New returns a client that begins with a version of the ring.
func New(config Config, view *ring.View) *Client {
	return &Client{config: config, watchInterval: watchInterval, view: view, transports: make(map[api.NodeID]*http.Transport)}
}

// Close closes the connections that are not in use.
func (c *Client) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, transport := range c.transports {
		transport.CloseIdleConnections()
	}
}

// Retry calls try until it succeeds, fails with another error than ErrAgain, or was called often enough. It gets the slot's current
// primary for each attempt.
func (c *Client) Retry(ctx context.Context, slot api.Slot, try func(node ring.Node) error) error {
	var last error
	for range attemptsMax {
		view := c.View()
		if node, held := view.Table.Node(view.Table.Primary(slot)); held {
			last = try(node)
		} else {
			last = fmt.Errorf("%w: no node serves it", ErrAgain)
		}
		if !errors.Is(last, ErrAgain) {
			return last
		}
		if err := c.Renew(ctx, view); err != nil {
			return errors.Join(last, err)
		}
	}
	return last
}

// Renew waits before another attempt, and gets the current ring. old is the one that the last attempt used.
func (c *Client) Renew(ctx context.Context, old *ring.View) error {
	if err := pace.Sleep(ctx, attemptDelay); err != nil {
		return err
	}
	return c.refresh(ctx, old)
}

// View returns the latest ring that the client knows.
func (c *Client) View() *ring.View {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.view
}

// SetView replaces the ring.
func (c *Client) SetView(view *ring.View) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.view = view
}

// refresh gets the current ring, unless another goroutine has replaced the old one already.
func (c *Client) refresh(ctx context.Context, old *ring.View) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.view != old {
		return nil
	}
	view, err := c.config.Cluster.Ring(ctx)
	if err == nil {
		c.view = view
	}
	return err
}

// URL returns the URL of a path on a node.
func (c *Client) URL(node ring.Node, path string) string {
	return fmt.Sprintf("%s://%s%s", c.config.Scheme, node.Address, path)
}

// Send sends a request to a node. Unless its method is GET or HEAD, it counts as a write.
func (c *Client) Send(request *http.Request, node api.NodeID) (*http.Response, error) {
	if request.Method != http.MethodGet && request.Method != http.MethodHead {
		if err := c.BeginWrites(); err != nil {
			return nil, err
		}
	}
	return c.Ask(request, node)
}

// BeginWrites calls Config.BeforeWrite, as Send does.
func (c *Client) BeginWrites() error {
	if c.config.BeforeWrite == nil {
		return nil
	}
	return c.config.BeforeWrite()
}

// Ask sends a request that changes nothing. Another node refuses it, if the node's address leads there by now. The
// request fails if it takes long while the node is down.
func (c *Client) Ask(request *http.Request, node api.NodeID) (*http.Response, error) {
	end := c.await(node, request.URL.Host)
	ctx, stop := c.watch(request.Context(), node)
	response, err := c.send(request.WithContext(ctx), node)
	if err != nil {
		stop()
		end()
		return nil, fmt.Errorf("%w: cannot reach node %s: %w", ErrAgain, node, err)
	}
	response.Body = reach.OnClose(response.Body, func() { stop(); end() })
	return response, nil
}

func (c *Client) send(request *http.Request, node api.NodeID) (*http.Response, error) {
	request.Header.Set(api.HeaderActor, c.actorOf(request.Context()))
	request.Header.Set(api.HeaderNode, string(node))
	request.Header.Set(api.HeaderCluster, string(c.View().Table.Cluster))
	return c.transport(node).RoundTrip(request)
}

func (c *Client) transport(node api.NodeID) *http.Transport {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.transports[node] == nil {
		c.transports[node] = c.config.Node(node)
	}
	return c.transports[node]
}
