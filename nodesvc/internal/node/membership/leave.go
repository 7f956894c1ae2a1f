package membership

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/node/controlclient"
	"github.com/stead-io/stead/nodesvc/internal/node/datadir"
	"github.com/stead-io/stead/nodesvc/internal/node/knownring"
	"github.com/stead-io/stead/nodesvc/internal/node/lifecycle"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
)

const (
	// drainCallTimeout limits the calls that drain the node: it must stop in time even if the control plane does not
	// respond.
	drainCallTimeout = 3 * time.Second
	// Linger is how long a node that has handed over its slots keeps answering late requests: proxies learn of the
	// new ring within 100 ms. A request that reaches a closing connection cannot be retried if its method is not
	// safe.
	Linger = 300 * time.Millisecond
)

// Leave takes the node out of service, see nodesvc.Node.Leave. It must be called only once.
func (m *Membership) Leave(ctx context.Context) error {
	d := &departure{
		id: m.Registration.ID, drainWait: m.DrainWait, control: m.Control, membership: m, slots: m.Slots, dir: m.Dir, life: m.Life, logger: m.Logger,
	}
	return d.leave(ctx)
}

// departure takes a node out of service.
type departure struct {
	id         api.NodeID
	drainWait  time.Duration
	control    controlclient.Plane
	membership *Membership
	slots      *nodeslots.Slots
	dir        *datadir.Dir
	life       *lifecycle.Lifecycle
	logger     *slog.Logger
}

func (d *departure) leave(ctx context.Context) error {
	d.membership.stopping.Store(true)
	if damage := nodeslots.FindDamage(d.slots, d.life); damage != nil {
		return d.giveUpSlots(ctx, damage)
	}
	registered := d.membership.Current.Load() != nil && d.life.Failure.Err() == nil
	if opened := d.slots.Replicated(); opened != nil {
		if registered {
			d.handOverSlots(ctx, opened.Engine)
		}
		return d.announceAndFinish(ctx, registered)
	}
	resets := registered && d.membership.Current.Load().Node.OnDown == api.OnDownReset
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
	d.life.Fail(damage)
	var report *api.StoreReport
	if reason := d.dir.NoteDamage(damage); reason != nil {
		report = new(api.StoreReport{Damaged: damage.Error()}.Limited())
		d.logger.Error("the data directory is damaged; the node gives up its slots", "error", damage, "reason", reason)
	} else {
		d.logger.Error("the data directory is damaged; the node stops, and repairs it at its next start", "error", damage)
	}
	d.membership.stop(ctx)
	if registered := d.membership.Current.Load(); registered != nil {
		bounded, cancel := context.WithTimeout(ctx, LeaveCallTimeout)
		defer cancel()
		if _, err := d.control.Beat(bounded, d.id, api.Beat{Session: registered.Session, Leaving: true, Store: report}); err != nil {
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
	case <-time.After(Linger):
	case <-ctx.Done():
	case <-d.life.Failure.Failed():
	}
}

// handOverSlots hands over all slots that an in-sync replica can take.
func (d *departure) handOverSlots(ctx context.Context, slots nodeslots.Engine) {
	ctx, cancel := lifecycle.WithTimeShare(ctx, 2, d.drainWait)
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
	known, err := d.control.Node(ctx, d.id)
	return err != nil || known.Maintenance != nil || known.Lends
}

// drainSelf has the control plane drain the node, and reports whether no slot is left on it.
func (d *departure) drainSelf(ctx context.Context) bool {
	ctx, cancel := lifecycle.WithTimeShare(ctx, 2, d.drainWait)
	defer cancel()
	calls, cancelCalls := context.WithTimeout(ctx, drainCallTimeout)
	defer cancelCalls()
	if _, err := d.control.Drain(calls, d.id); err != nil {
		d.logger.Warn("cannot drain the node, leaving with its slots", "error", err)
		return false
	}
	left := d.slots.Ring.WaitFor(ctx, func(s *knownring.Ring) bool { return s.SlotCount() == 0 }).SlotCount()
	if left > 0 {
		d.logger.Warn("the node was not drained in time, leaving with the remaining slots", "slots", left)
	}
	return left == 0
}

// drainRequests accepts no more requests, cancels the contexts of HoldSlot, and waits for the requests in progress.
func (d *departure) drainRequests(ctx context.Context) error {
	close(d.life.Draining)
	ctx, cancel := lifecycle.WithTimeShare(ctx, 1.25, 0)
	defer cancel()
	if opened := d.slots.Replicated(); opened != nil {
		opened.Alarms.Runner.Stop(ctx)
	}
	select {
	case <-d.life.Gate.Close():
		return nil
	case <-ctx.Done():
		return fmt.Errorf("cannot finish the requests in progress in time: %w", ctx.Err())
	}
}
