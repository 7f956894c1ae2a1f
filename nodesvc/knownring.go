package nodesvc

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// knownRing is a ring and this node's place in it. It is immutable: requests share it without locks, and wait on
// superseded for the next one.
type knownRing struct {
	view       *ring.View // nil before the first ring
	self       ring.NodeIndex
	superseded chan struct{} // closed when there is a newer one
	// former is the last ring of the previous generation, until the node has reported it; nil if there is nothing to
	// report.
	former *ring.View
	// reported is the generation up to which the node has sent its reports.
	reported uint64
}

// primaryOf reports whether the node serves the slot, and returns the slot's epoch.
func (s *knownRing) primaryOf(slot api.Slot) (bool, api.Epoch) {
	primary := s.view.Table.Primary(slot)
	return primary == s.self && primary != ring.NoNode, s.view.Table.Epochs[slot]
}

// slotState returns the node's role in a slot according to the ring alone. Without a ring, no node has any. A cache serves every slot.
func (s *knownRing) slotState(slot api.Slot) replication.SlotStatus {
	status := replication.SlotStatus{Changed: s.superseded}
	if s.view == nil || int(slot) >= s.view.Table.Bits.Slots() {
		return status
	}
	primary, epoch := s.primaryOf(slot)
	status.Epoch, status.Owner = epoch, s.ownerOf(slot)
	if primary || s.view.Settings.Cache {
		status.State = replication.Serving
	}
	return status
}

// ownerOf returns the node that serves the slot, or "" if none does.
func (s *knownRing) ownerOf(slot api.Slot) api.NodeID {
	owner, _ := s.view.Table.Node(s.view.Table.Primary(slot))
	return owner.ID
}

// slotCount returns the number of slots of which the node has a replica.
func (s *knownRing) slotCount() int {
	if s.view == nil || s.self == ring.NoNode {
		return 0
	}
	count := 0
	for _, index := range s.view.Table.Owners {
		if index == s.self {
			count++
		}
	}
	return count
}

// ringHolder holds the newest ring, and lets goroutines wait for a newer one.
type ringHolder struct {
	id      api.NodeID
	current atomic.Pointer[knownRing]

	publish sync.Mutex // held while current is replaced; readers take no lock
}

func newRingHolder(id api.NodeID) *ringHolder {
	r := &ringHolder{id: id}
	r.current.Store(&knownRing{self: ring.NoNode, superseded: make(chan struct{})})
	return r
}

// advance replaces the current ring by view if that is newer, and reports whether it was.
func (r *ringHolder) advance(view *ring.View) bool {
	r.publish.Lock()
	defer r.publish.Unlock()
	last := r.current.Load()
	if last.view != nil && view.Table.Version.Compare(last.view.Table.Version) <= 0 {
		return false
	}
	r.current.Store(&knownRing{
		view:       view,
		self:       view.Table.IndexOf(r.id),
		superseded: make(chan struct{}),
		former:     unreportedRing(last, view),
		reported:   last.reported,
	})
	close(last.superseded)
	return true
}

// unreportedRing returns the ring that the node has to report once view is current. A ring that has not been reported
// yet stays the one to report: the node cannot have gained slots since.
func unreportedRing(last *knownRing, view *ring.View) *ring.View {
	former := last.former
	if former == nil {
		former = last.view
	}
	generation := view.Table.Version.Generation
	if former == nil || former.Table.Version.Generation >= generation || generation <= last.reported {
		return nil
	}
	return former
}

// setFormer sets the ring of the node's previous run as the one to report. It must be called before any other method.
func (r *ringHolder) setFormer(saved *ring.View) {
	r.publish.Lock()
	defer r.publish.Unlock()
	last := r.current.Load()
	r.current.Store(&knownRing{self: ring.NoNode, superseded: make(chan struct{}), former: saved})
	close(last.superseded)
}

// markReported records that the node has sent its report for a generation, or need not send one.
func (r *ringHolder) markReported(generation uint64) {
	r.publish.Lock()
	defer r.publish.Unlock()
	last := r.current.Load()
	if generation <= last.reported {
		return
	}
	next := *last
	next.reported, next.former, next.superseded = generation, nil, make(chan struct{})
	r.current.Store(&next)
	close(last.superseded)
}

// ringBefore returns the newest ring from before a generation that the node acted on, or nil if there is none.
func (s *knownRing) ringBefore(generation uint64) *ring.View {
	switch {
	case s.former != nil && s.former.Table.Version.Generation < generation:
		return s.former
	case s.view != nil && s.view.Table.Version.Generation < generation:
		return s.view
	default:
		return nil
	}
}

// waitFor waits until a ring satisfies the condition or ctx ends. It returns the newest one in either case.
func (r *ringHolder) waitFor(ctx context.Context, condition func(*knownRing) bool) *knownRing {
	for {
		now := r.current.Load()
		if condition(now) {
			return now
		}
		select {
		case <-now.superseded:
		case <-ctx.Done():
			return r.current.Load()
		}
	}
}
