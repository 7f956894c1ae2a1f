// Package nodeslots tells the parts of a node which slots it serves, and gives them the engine and the stores once these are open. It also
// limits the requests that wait for a slot, and runs the background check. Package node opens the slots, and package replication does
// the work.
package nodeslots

import (
	"errors"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyalarms"
	"github.com/stead-io/stead/nodesvc/internal/node/knownring"
	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/nodesvc/internal/replication/peer"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

// Slots gives the parts of a node access to its slots. Without a Service, the ring alone says which slots the node serves. With
// one, the engine does, once the slots are open.
type Slots struct {
	Ring    *knownring.Holder
	Service replication.Service // may be nil
	Parking *parking

	Opened atomic.Pointer[Opened] // nil until the slots are open; always nil without a Service
	Ready  chan struct{}          // closed once opened is set
}

// New returns slots that are not open yet. service may be nil.
func New(ring *knownring.Holder, service replication.Service, parking *parking) *Slots {
	return &Slots{Ring: ring, Service: service, Parking: parking, Ready: make(chan struct{})}
}

// View returns the newest ring, or nil before the first.
func (s *Slots) View() *ring.View { return s.Ring.Current.Load().View }

// Status returns the node's role in a slot, from the engine or, without one, from the ring.
func (s *Slots) Status(slot api.Slot) replication.SlotStatus {
	if opened := s.Opened.Load(); opened != nil {
		return opened.Engine.SlotStatus(slot)
	}
	return s.Ring.Current.Load().SlotState(slot)
}

// Serves reports whether the node serves the slot, as far as it knows.
func (s *Slots) Serves(slot api.Slot) bool { return s.Status(slot).State == replication.Serving }

// IsOpen reports whether the node has opened its slots.
func (s *Slots) IsOpen() bool { return s.Opened.Load() != nil }

// IsOpening reports whether the node has a Service, and its slots are not open yet.
func (s *Slots) IsOpening() bool { return s.Service != nil && !s.IsOpen() }

// Require returns the parts that keep the slots, or the problem for a request that needs them before they are open.
func (s *Slots) Require() (*Opened, *api.Problem) {
	if opened := s.Opened.Load(); opened != nil {
		return opened, nil
	}
	return nil, s.NotOpenYet()
}

// NotOpenYet is the response to requests that arrive before the slots are open.
func (s *Slots) NotOpenYet() *api.Problem {
	if s.Service == nil {
		return api.NewProblem(api.CodeInternal, "the node was opened without a Service")
	}
	return api.NewProblem(api.CodeNoRing, "the node is opening its slots")
}

// Replicated returns the parts that keep the slots if the slots have configurations of their own, which the node reports and can hand
// over. It returns nil before they are open, and with state none: then only the ring decides.
func (s *Slots) Replicated() *Opened {
	if opened := s.Opened.Load(); opened != nil && opened.State != api.StateNone {
		return opened
	}
	return nil
}

// Opened are the parts that keep the slots of a node with a Service.
type Opened struct {
	State   api.State // how slots move
	Engine  Engine
	Log     slotlog.Store
	Peers   *peer.Manager // nil with state none: there are no other replicas
	Checks  *Checks
	Repairs *Repairs
	Alarms  *keyalarms.Slots // nil with state none: slots do not keep their state
}

// Close closes the parts that have been opened, in the reverse order.
func (o *Opened) Close() error {
	var failures []error
	if o.Engine != nil {
		failures = append(failures, o.Engine.Close())
	}
	if o.Peers != nil {
		failures = append(failures, o.Peers.Close())
	}
	if o.Alarms != nil {
		failures = append(failures, o.Alarms.Store.Close())
	}
	if o.Log != nil {
		failures = append(failures, o.Log.Close())
	}
	return errors.Join(failures...)
}

// WouldWriteAlone reports whether the other replicas of a slot are away, and its next record would be the first that only this node has.
// After that record, damage to this node's disk makes the slot wait for an operator. So a write that can wait should do so.
func (s *Slots) WouldWriteAlone(slot api.Slot) bool {
	opened := s.Replicated()
	return opened != nil && opened.Engine.WouldWriteAlone(slot)
}

// Epoch implements the method of nodesvc.Node, which has the contract.
func (s *Slots) Epoch(slot api.Slot) (epoch api.Epoch, serves bool) {
	status := s.Status(slot)
	return status.Epoch, status.State == replication.Serving
}

// HasFullDisk reports whether this node serves a slot, and refuses its ordinary writes because the disk of a replica is nearly full.
func (s *Slots) HasFullDisk(slot api.Slot) bool {
	opened := s.Opened.Load()
	return opened != nil && opened.Checks != nil && opened.Checks.Engine.HasFullDisk(slot)
}

// Info is a slot that the node serves.
type Info struct {
	Slot  api.Slot  `json:"slot"`
	Epoch api.Epoch `json:"epoch"`
}

// Served returns the slots that the node serves, in ascending order.
func (s *Slots) Served() []Info {
	slots := []Info{}
	view := s.View()
	if view == nil {
		return slots
	}
	for i := range view.Table.Bits.Slots() {
		slot := api.Slot(i)
		if epoch, serves := s.Epoch(slot); serves {
			slots = append(slots, Info{Slot: slot, Epoch: epoch})
		}
	}
	return slots
}
