package nodesvc

import (
	"bytes"
	"context"
	"errors"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyalarms"
	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/nodesvc/internal/replication/peer"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

// nodeSlots gives the parts of a node access to its slots. Without a Service, the ring alone says which slots the node serves. With
// one, the engine does, once the slots are open.
type nodeSlots struct {
	ring    *ringHolder
	service Service // may be nil
	parking *parking

	opened atomic.Pointer[openedSlots] // nil until the slots are open; always nil without a Service
	ready  chan struct{}               // closed once opened is set
}

func newNodeSlots(ring *ringHolder, service Service, parking *parking) *nodeSlots {
	return &nodeSlots{ring: ring, service: service, parking: parking, ready: make(chan struct{})}
}

// view returns the newest ring, or nil before the first.
func (s *nodeSlots) view() *ring.View { return s.ring.current.Load().view }

// status returns the node's role in a slot, from the engine or, without one, from the ring.
func (s *nodeSlots) status(slot api.Slot) replication.SlotStatus {
	if opened := s.opened.Load(); opened != nil {
		return opened.engine.SlotStatus(slot)
	}
	return s.ring.current.Load().slotState(slot)
}

func (s *nodeSlots) serves(slot api.Slot) bool { return s.status(slot).State == replication.Serving }

func (s *nodeSlots) isOpen() bool { return s.opened.Load() != nil }

// isOpening reports whether the node has a Service, and its slots are not open yet.
func (s *nodeSlots) isOpening() bool { return s.service != nil && !s.isOpen() }

// require returns the parts that keep the slots, or the problem for a request that needs them before they are open.
func (s *nodeSlots) require() (*openedSlots, *api.Problem) {
	if opened := s.opened.Load(); opened != nil {
		return opened, nil
	}
	return nil, s.notOpenYet()
}

// notOpenYet is the response to requests that arrive before the slots are open.
func (s *nodeSlots) notOpenYet() *api.Problem {
	if s.service == nil {
		return api.NewProblem(api.CodeInternal, "the node was opened without a Service")
	}
	return api.NewProblem(api.CodeNoRing, "the node is opening its slots")
}

// replicated returns the parts that keep the slots if the slots have configurations of their own, which the node reports and can hand
// over. It returns nil before they are open, and with state none: then only the ring decides.
func (s *nodeSlots) replicated() *openedSlots {
	if opened := s.opened.Load(); opened != nil && opened.state != api.StateNone {
		return opened
	}
	return nil
}

// withEngine passes the engine and the slot of a key to call. While that slot is being handed over to this node, the
// caller counts as a parked request.
func (s *nodeSlots) withEngine(ctx context.Context, key []byte, call func(engine, api.Slot) error) error {
	opened, problem := s.require()
	if problem != nil {
		return problem
	}
	slot, foreign, problem := s.slotOf(ctx, key)
	if problem != nil {
		return problem
	}
	if opened.engine.SlotStatus(slot).State == replication.ServingSoon && !opened.engine.Holds(ctx, slot) {
		leave, ok := s.parking.enter(parkedCostMin)
		if !ok {
			return tooManyParked()
		}
		defer leave()
	}
	err := call(opened.engine, slot)
	if foreign && api.CodeOf(err) == api.CodeNotOwner {
		return api.NewProblem(api.CodeSlotMoving, "the request also needs a key of slot %d, which this node does not serve", slot)
	}
	return err
}

// slotOf returns the slot of a key. foreign is true if ctx belongs to a request for a key in another slot.
func (s *nodeSlots) slotOf(ctx context.Context, key []byte) (slot api.Slot, foreign bool, problem *api.Problem) {
	c := requestContextFrom(ctx)
	if c != nil && c.route.Key != nil && bytes.Equal(key, c.route.Key) {
		return c.route.Slot, false, nil
	}
	view := s.view()
	if view == nil {
		return 0, false, endpoint.NoRing()
	}
	slot = view.Slot(key)
	return slot, c != nil && c.route.Key != nil && slot != c.route.Slot, nil
}

// read implements Node.Read.
func (s *nodeSlots) read(ctx context.Context, key []byte, read func() error) error {
	c := requestContextFrom(ctx)
	local := c != nil && c.local
	return s.withEngine(ctx, key, func(slots engine, slot api.Slot) error {
		return slots.Read(ctx, slot, read, local)
	})
}

// openedSlots are the parts that keep the slots of a node with a Service.
type openedSlots struct {
	state   api.State // how slots move
	engine  engine
	log     slotlog.Store
	peers   *peer.Manager // nil with state none: there are no other replicas
	checks  *nodeChecks
	repairs *nodeRepairs
	alarms  *keyalarms.Slots // nil with state none: slots do not keep their state
}

// close closes the parts that have been opened, in the reverse order.
func (o *openedSlots) close() error {
	var failures []error
	if o.engine != nil {
		failures = append(failures, o.engine.Close())
	}
	if o.peers != nil {
		failures = append(failures, o.peers.Close())
	}
	if o.alarms != nil {
		failures = append(failures, o.alarms.Store.Close())
	}
	if o.log != nil {
		failures = append(failures, o.log.Close())
	}
	return errors.Join(failures...)
}
