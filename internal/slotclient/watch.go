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
)

// watchInterval is how often a request in progress has the status of its node looked up.
const watchInterval = 5 * time.Second

var errNodeDown = errors.New("the node does not respond, and is down")

// watch returns a context for a request, which ends if the node is down. A request has no deadline, because a slot may be large, and
// a node that hangs keeps its connections open. stop must be called.
func (c *Client) watch(ctx context.Context, node api.NodeID) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for pace.Sleep(ctx, c.watchInterval) == nil {
			if c.isDown(ctx, node) {
				cancel(errNodeDown)
			}
		}
	})
	return ctx, func() {
		cancel(nil)
		watcher.Wait()
	}
}

// isDown reports whether the current ring says that a node is down.
func (c *Client) isDown(ctx context.Context, id api.NodeID) bool {
	view, err := c.config.Cluster.Ring(ctx)
	if err != nil {
		return false
	}
	node, _ := view.Table.Node(view.Table.IndexOf(id))
	return node.Status == ring.StatusDown
}

// PeerName returns the name of a node in Config.Monitor.
func PeerName(id api.NodeID, address string) string {
	return fmt.Sprintf("node %s at %s", id, api.HostPort(address))
}

// await tells Config.Monitor of a request. Any response to a ping counts, so its path need not exist.
func (c *Client) await(id api.NodeID, address string) (end func()) {
	return c.config.Monitor.Begin(PeerName(id, address), func(ctx context.Context) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.URL(ring.Node{Address: address}, api.NodeKeysPath+"ping"), nil)
		if err != nil {
			return err
		}
		response, err := c.send(request, id)
		if err != nil {
			return err
		}
		return response.Body.Close()
	})
}
