package nodesvc

import (
	"context"
	"fmt"
	"time"

	"github.com/stead-io/stead/api"
)

const (
	// drainCallTimeout limits the calls that drain the node: it must stop in time even if the control plane does not
	// respond.
	drainCallTimeout = 3 * time.Second
	// linger is how long a node that has handed over its slots keeps answering late requests: proxies learn of the
	// new ring within 100 ms. A request that reaches a closing connection cannot be retried if its method is not
	// safe.
	linger = 300 * time.Millisecond
)

// Leave takes the node out of service. It returns when that is done, or when ctx ends. The service must serve
// requests until Leave returns. Further calls return the result of the first.
//
//   - With state managed, Leave first hands over all slots that an in-sync replica can take. The node redirects late
//     requests for them until it is closed.
//   - With OnDown reset, it first drains the node, so that other nodes take its slots, and finally removes the node
//     from the ring. A node in maintenance keeps its slots.
//   - With OnDown wait, and with state hooks, the slots wait for the node to come back. Leave finishes the requests
//     in progress and announces that the node is leaving.
func (n *Node) Leave(ctx context.Context) error {
	n.leaveOnce.Do(func() { n.leaveErr = n.leave(ctx) })
	return n.leaveErr
}

func (n *Node) leave(ctx context.Context) error {
	n.membership.stopping.Store(true)
	if damage := n.damage(); damage != nil {
		return n.giveUpSlots(ctx, damage)
	}
	registered := n.membership.current.Load() != nil && n.Err() == nil
	if opened := n.replicator.Load(); opened.replicates() {
		if registered {
			n.handOverSlots(ctx, opened.engine)
		}
		return n.announceAndFinish(ctx, registered)
	}
	empty := registered && n.config.OnDown == api.OnDownReset && n.drainSelf(ctx)
	finished := n.drainRequests(ctx)
	n.membership.stop(ctx)
	if registered {
		n.membership.deregister(ctx, empty)
	}
	return finished
}

// announceAndFinish announces that the node is leaving before it stops serving. Proxies that learn of it send no more
// requests, and requests already in flight still find the slots that no other node could take.
func (n *Node) announceAndFinish(ctx context.Context, registered bool) error {
	n.membership.stop(ctx)
	if registered {
		n.membership.deregister(ctx, false)
		n.lingerAfterLeave(ctx)
	}
	return n.drainRequests(ctx)
}

func (n *Node) lingerAfterLeave(ctx context.Context) {
	select {
	case <-time.After(linger):
	case <-ctx.Done():
	case <-n.failure.Failed():
	}
}

// handOverSlots hands over all slots that an in-sync replica can take.
func (n *Node) handOverSlots(ctx context.Context, slots engine) {
	ctx, cancel := withTimeShare(ctx, 2, n.config.DrainWait)
	defer cancel()
	if err := slots.HandOverAll(ctx); err != nil {
		n.logger.Warn("cannot hand over all slots, leaving anyway", "error", err)
	}
}

// drainSelf has the control plane drain the node, and reports whether no slot is left on it.
func (n *Node) drainSelf(ctx context.Context) bool {
	ctx, cancel := withTimeShare(ctx, 2, n.config.DrainWait)
	defer cancel()
	calls, cancelCalls := context.WithTimeout(ctx, drainCallTimeout)
	defer cancelCalls()
	if known, err := n.control.Node(calls, n.config.ID); err == nil && known.Maintenance != nil {
		n.logger.Info("node is in maintenance, leaving with its slots", "until", *known.Maintenance)
		return false
	}
	if _, err := n.control.Drain(calls, n.config.ID); err != nil {
		n.logger.Warn("cannot drain the node, leaving with its slots", "error", err)
		return false
	}
	left := n.ring.waitFor(ctx, func(s *ringSnapshot) bool { return s.slotCount() == 0 }).slotCount()
	if left > 0 {
		n.logger.Warn("the node was not drained in time, leaving with the remaining slots", "slots", left)
	}
	return left == 0
}

// drainRequests accepts no more requests, cancels the contexts of HoldSlot, and waits for the requests in progress.
func (n *Node) drainRequests(ctx context.Context) error {
	close(n.draining)
	ctx, cancel := withTimeShare(ctx, 1.25, 0)
	defer cancel()
	if opened := n.replicator.Load(); opened != nil && opened.alarms != nil {
		opened.alarms.runner.Stop(ctx)
	}
	select {
	case <-n.gate.close():
		return nil
	case <-ctx.Done():
		return fmt.Errorf("cannot finish the requests in progress in time: %w", ctx.Err())
	}
}

// withTimeShare returns a context that ends after the remaining time of ctx divided by parts, and after limit at most
// unless that is 0.
func withTimeShare(ctx context.Context, parts float64, limit time.Duration) (context.Context, context.CancelFunc) {
	if deadline, bounded := ctx.Deadline(); bounded {
		share := time.Duration(float64(time.Until(deadline)) / parts)
		if limit == 0 || share < limit {
			limit = share
		}
	}
	if limit == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, limit)
}
