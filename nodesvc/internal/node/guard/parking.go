package guard

import (
	"context"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/node/knownring"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// parkUntilKnown waits until the node serves the request's slot or knows that another one does, for up to ParkWait.
// It returns the latest status. If too many requests wait already, a node without a Service returns its current
// status at once.
func (g *Guard) parkUntilKnown(r *http.Request, route Route) (replication.SlotStatus, *api.Problem) {
	status := g.Slots.Status(route.Slot)
	if decide(status, route.Epoch) != park {
		return status, nil
	}
	leave, ok := g.Slots.Parking.Enter(nodeslots.ParkedCost(r))
	if !ok {
		g.Stats.Unparked.Add(1)
		if g.Slots.Service != nil {
			return status, nodeslots.TooManyParked()
		}
		return g.Slots.Status(route.Slot), nil
	}
	defer leave()
	status = g.awaitDecision(r.Context(), route)
	if status.State == replication.ServingSoon {
		return status, api.NewProblem(api.CodeSlotMoving, "slot %d has not been handed over within %v", route.Slot, g.ParkWait)
	}
	return status, nil
}

// parkUntilReady waits until the node has a ring and has opened its slots, which takes a moment after it starts. It
// reports whether the node was not ready before.
func (g *Guard) parkUntilReady(r *http.Request) (waited bool) {
	if g.Slots.View() != nil && !g.Slots.IsOpening() {
		return false
	}
	leave, ok := g.Slots.Parking.Enter(nodeslots.ParkedCost(r))
	if !ok {
		g.Stats.Unparked.Add(1)
		return true
	}
	defer leave()
	ctx, cancel := context.WithTimeout(r.Context(), g.ParkWait)
	defer cancel()
	g.Slots.Ring.WaitFor(ctx, func(s *knownring.Ring) bool { return s.View != nil })
	if g.Slots.Service == nil {
		return true
	}
	select {
	case <-g.Slots.Ready:
	case <-g.Life.Failure.Failed():
	case <-ctx.Done():
	}
	return true
}

// awaitDecision waits until the request can be served or redirected, for up to ParkWait.
func (g *Guard) awaitDecision(ctx context.Context, route Route) replication.SlotStatus {
	ctx, cancel := context.WithTimeout(ctx, g.ParkWait)
	defer cancel()
	for {
		status := g.Slots.Status(route.Slot)
		if decide(status, route.Epoch) != park {
			return status
		}
		select {
		case <-status.Changed:
		case <-ctx.Done():
			return g.Slots.Status(route.Slot)
		}
	}
}
