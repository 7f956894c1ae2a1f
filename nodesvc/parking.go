package nodesvc

import (
	"context"
	"math"
	"net/http"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// Cost of a parked request, in bytes.
const (
	parkedCostMin = 4 << 10  // a request and its goroutine
	parkedBodyMax = 64 << 10 // of its body, which is as much as socket buffers hold
)

// parking counts the requests that wait for a slot, and their memory.
type parking struct {
	requests, bytes atomic.Int64
	requestsMax     int64
	bytesMax        int64
}

// newParking limits the memory of waiting requests on a node with a Service, and otherwise their number.
func newParking(config Config) *parking {
	if config.Service != nil {
		return &parking{requestsMax: math.MaxInt64, bytesMax: ParkedBytesMax}
	}
	return &parking{requestsMax: int64(config.ParkedMax), bytesMax: math.MaxInt64}
}

// enter admits a request unless the limits are reached. leave must be called when its wait is over.
func (p *parking) enter(cost int64) (leave func(), ok bool) {
	leave = func() {
		p.requests.Add(-1)
		p.bytes.Add(-cost)
	}
	requests, bytes := p.requests.Add(1), p.bytes.Add(cost)
	if requests > p.requestsMax || bytes > p.bytesMax {
		leave()
		return nil, false
	}
	return leave, true
}

// parkedCost returns the number of bytes that a request counts as.
func parkedCost(r *http.Request) int64 {
	body := r.ContentLength
	if body < 0 || body > parkedBodyMax {
		body = parkedBodyMax
	}
	return parkedCostMin + body
}

func tooManyParked() *api.Problem {
	return api.NewProblem(api.CodeSlotMoving, "the slot is being handed over, and too many requests are waiting already")
}

// parkUntilKnown waits until the node serves the request's slot or knows that another one does, for up to ParkWait.
// It returns the latest status. If too many requests wait already, a node without a Service returns its current
// status at once.
func (g *guard) parkUntilKnown(r *http.Request, route Route) (replication.SlotStatus, *api.Problem) {
	status := g.slots.status(route.Slot)
	if decide(status, route.Epoch) != park {
		return status, nil
	}
	leave, ok := g.slots.parking.enter(parkedCost(r))
	if !ok {
		g.stats.unparked.Add(1)
		if g.slots.service != nil {
			return status, tooManyParked()
		}
		return g.slots.status(route.Slot), nil
	}
	defer leave()
	status = g.awaitDecision(r.Context(), route)
	if status.State == replication.ServingSoon {
		return status, api.NewProblem(api.CodeSlotMoving, "slot %d has not been handed over within %v", route.Slot, g.parkWait)
	}
	return status, nil
}

// parkUntilReady waits until the node has a ring and has opened its slots, which takes a moment after it starts. It
// reports whether the node was not ready before.
func (g *guard) parkUntilReady(r *http.Request) (waited bool) {
	if g.slots.view() != nil && !g.slots.isOpening() {
		return false
	}
	leave, ok := g.slots.parking.enter(parkedCost(r))
	if !ok {
		g.stats.unparked.Add(1)
		return true
	}
	defer leave()
	ctx, cancel := context.WithTimeout(r.Context(), g.parkWait)
	defer cancel()
	g.slots.ring.waitFor(ctx, func(s *knownRing) bool { return s.view != nil })
	if g.slots.service == nil {
		return true
	}
	select {
	case <-g.slots.ready:
	case <-g.life.failure.Failed():
	case <-ctx.Done():
	}
	return true
}

// awaitDecision waits until the request can be served or redirected, for up to ParkWait.
func (g *guard) awaitDecision(ctx context.Context, route Route) replication.SlotStatus {
	ctx, cancel := context.WithTimeout(ctx, g.parkWait)
	defer cancel()
	for {
		status := g.slots.status(route.Slot)
		if decide(status, route.Epoch) != park {
			return status
		}
		select {
		case <-status.Changed:
		case <-ctx.Done():
			return g.slots.status(route.Slot)
		}
	}
}
