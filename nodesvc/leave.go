package nodesvc

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/controlclient"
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
//   - With OnDown reset, it announces that the node is leaving. Other nodes then serve its slots until it is back, or until it
//     is removed from the ring after the members' --replace-after. A node in maintenance keeps its slots.
//   - With OnDown wait, and with state hooks, the slots wait for the node to come back. Leave finishes the requests
//     in progress and announces that the node is leaving.
func (n *Node) Leave(ctx context.Context) error {
	n.leaveOnce.Do(func() {
		d := &departure{config: n.config, control: n.control, membership: n.membership, slots: n.slots, dir: n.dir, life: n.life, logger: n.logger}
		n.leaveErr = d.leave(ctx)
		n.uploadLastChanges(ctx)
	})
	return n.leaveErr
}

// departure takes a node out of service.
type departure struct {
	config     Config
	control    controlclient.Plane
	membership *membership
	slots      *nodeSlots
	dir        *dataDir
	life       *lifecycle
	logger     *slog.Logger
}

func (d *departure) leave(ctx context.Context) error {
	d.membership.stopping.Store(true)
	if damage := findDamage(d.slots, d.life); damage != nil {
		return d.giveUpSlots(ctx, damage)
	}
	registered := d.membership.current.Load() != nil && d.life.failure.Err() == nil
	if opened := d.slots.replicated(); opened != nil {
		if registered {
			d.handOverSlots(ctx, opened.engine)
		}
		return d.announceAndFinish(ctx, registered)
	}
	resets := registered && d.membership.current.Load().Node.OnDown == api.OnDownReset
	if resets && d.keepsItsSlots(ctx) {
		return d.announceAndFinish(ctx, registered)
	}
	empty := resets && d.drainSelf(ctx)
	finished := d.drainRequests(ctx)
	d.membership.stop(ctx)
	if registered {
		d.membership.deregister(ctx, empty)
	}
	return finished
}

// giveUpSlots is Leave for a node with damage. It hands nothing over: the control plane has the replicas in sync take over at once. Unless
// the node's next start repairs the damage, other nodes copy the slots from these.
func (d *departure) giveUpSlots(ctx context.Context, damage error) error {
	d.life.fail(damage)
	var report *api.StoreReport
	if reason := d.dir.noteDamage(damage); reason != nil {
		report = new(api.StoreReport{Damaged: damage.Error()}.Limited())
		d.logger.Error("the data directory is damaged; the node gives up its slots", "error", damage, "reason", reason)
	} else {
		d.logger.Error("the data directory is damaged; the node stops, and repairs it at its next start", "error", damage)
	}
	d.membership.stop(ctx)
	if registered := d.membership.current.Load(); registered != nil {
		bounded, cancel := context.WithTimeout(ctx, leaveCallTimeout)
		defer cancel()
		if _, err := d.control.Beat(bounded, d.config.ID, api.Beat{Session: registered.Session, Leaving: true, Store: report}); err != nil {
			d.logger.Warn("cannot announce that the node is leaving", "error", err)
		}
	}
	return d.drainRequests(ctx)
}

// announceAndFinish announces that the node is leaving before it stops serving. Proxies that learn of it send no more
// requests, and requests already in flight still find the slots that no other node could take.
func (d *departure) announceAndFinish(ctx context.Context, registered bool) error {
	d.membership.stop(ctx)
	if registered {
		d.membership.deregister(ctx, false)
		d.lingerAfterLeave(ctx)
	}
	return d.drainRequests(ctx)
}

func (d *departure) lingerAfterLeave(ctx context.Context) {
	select {
	case <-time.After(linger):
	case <-ctx.Done():
	case <-d.life.failure.Failed():
	}
}

// handOverSlots hands over all slots that an in-sync replica can take.
func (d *departure) handOverSlots(ctx context.Context, slots engine) {
	ctx, cancel := withTimeShare(ctx, 2, d.config.DrainWait)
	defer cancel()
	if err := slots.HandOverAll(ctx); err != nil {
		d.logger.Warn("cannot hand over all slots, leaving anyway", "error", err)
	}
}

// keepsItsSlots reports whether a node with on_down reset stays in the ring, because other nodes stand in for it, or because it is in
// maintenance. So it does if the control plane does not respond.
func (d *departure) keepsItsSlots(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, drainCallTimeout)
	defer cancel()
	known, err := d.control.Node(ctx, d.config.ID)
	return err != nil || known.Maintenance != nil || known.Lends
}

// drainSelf has the control plane drain the node, and reports whether no slot is left on it.
func (d *departure) drainSelf(ctx context.Context) bool {
	ctx, cancel := withTimeShare(ctx, 2, d.config.DrainWait)
	defer cancel()
	calls, cancelCalls := context.WithTimeout(ctx, drainCallTimeout)
	defer cancelCalls()
	if _, err := d.control.Drain(calls, d.config.ID); err != nil {
		d.logger.Warn("cannot drain the node, leaving with its slots", "error", err)
		return false
	}
	left := d.slots.ring.waitFor(ctx, func(s *knownRing) bool { return s.slotCount() == 0 }).slotCount()
	if left > 0 {
		d.logger.Warn("the node was not drained in time, leaving with the remaining slots", "slots", left)
	}
	return left == 0
}

// drainRequests accepts no more requests, cancels the contexts of HoldSlot, and waits for the requests in progress.
func (d *departure) drainRequests(ctx context.Context) error {
	close(d.life.draining)
	ctx, cancel := withTimeShare(ctx, 1.25, 0)
	defer cancel()
	if opened := d.slots.replicated(); opened != nil {
		opened.alarms.Runner.Stop(ctx)
	}
	select {
	case <-d.life.gate.close():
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
