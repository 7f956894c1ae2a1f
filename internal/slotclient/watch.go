package slotclient

import (
	"context"
	"errors"
	"io"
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

// watchedBody is the body of a response. Its node is watched until it is closed.
type watchedBody struct {
	io.ReadCloser
	stop func()
}

func (b watchedBody) Close() error {
	defer b.stop()
	return b.ReadCloser.Close()
}
