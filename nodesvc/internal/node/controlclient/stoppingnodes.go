package controlclient

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/nodesvc/internal/node/lifecycle"
)

const (
	// stopProbePause is the time between two looks at a node that stops, and stopProbeTimeout how long one takes at most.
	stopProbePause   = 200 * time.Millisecond
	stopProbeTimeout = time.Second
)

// AwaitStoppingNodes returns when the other nodes that were told to stop have closed their ports, or after half of the time of ctx. Until
// then, this node acknowledges their last writes. It is for services that write while they stop. Each calls it after Leave, when it has
// nothing more to write and has closed its own port, so no two nodes wait for each other.
func (c *Cluster) AwaitStoppingNodes(ctx context.Context) {
	ctx, cancel := lifecycle.WithTimeShare(ctx, 2, c.DrainWait)
	defer cancel()
	isOpen := func(address string) bool { return isListening(ctx, address) }
	for slices.ContainsFunc(c.stoppingNodes(ctx), isOpen) { // a port may be that of a node's next process, which is listed as up soon
		_ = pace.Sleep(ctx, stopProbePause) // the next look notices the end of ctx
	}
}

// stoppingNodes returns the addresses of the other nodes that stop as intended, or none if the control plane does not respond.
func (c *Cluster) stoppingNodes(ctx context.Context) (addresses []string) {
	view := c.Slots.View()
	if view == nil || view.Settings.Replicas < 2 || c.Life.Failure.Err() != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, stopProbeTimeout)
	defer cancel()
	list, _ := c.Control.Nodes(ctx)
	others := slices.DeleteFunc(list.Nodes, func(node api.Node) bool { return node.ID == c.ID })
	var feed api.SlotFeed
	if slices.ContainsFunc(others, func(node api.Node) bool { return node.Status == api.NodeDown }) {
		feed, _ = c.Control.Slots(ctx) // it tells a node that has announced its end from one that hangs
	}
	for _, node := range others {
		hasLeft := slices.ContainsFunc(feed.Nodes, func(listed api.SlotNode) bool { return listed.ID == node.ID && listed.Left })
		if node.Stopping || node.Status == api.NodeDown && hasLeft {
			addresses = append(addresses, api.HostPort(node.Address))
		}
	}
	return addresses
}

func isListening(ctx context.Context, address string) bool {
	connection, err := (&net.Dialer{Timeout: stopProbeTimeout}).DialContext(ctx, "tcp", address)
	if err != nil {
		return false
	}
	_ = connection.Close() // nothing was sent
	return true
}
