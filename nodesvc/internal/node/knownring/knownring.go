// Package knownring has the newest ring that a node knows. It follows the control plane, saves the ring for the next start, and keeps the
// last ring of a former generation until the node has reported it.
package knownring

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// Ring is a ring and this node's place in it. It is immutable: requests share it without locks, and wait on
// superseded for the next one.
type Ring struct {
	View       *ring.View // nil before the first ring
	self       ring.NodeIndex
	superseded chan struct{} // closed when there is a newer one
	// former is the last ring of the previous generation, until the node has reported it; nil if there is nothing to
	// report.
	former *ring.View
	// reported is the generation up to which the node has sent its reports.
	reported uint64
	// decidedAt is the first version that is known to follow the last report. isUndecided says that no heartbeat has named it yet.
	decidedAt   api.Version
	isUndecided bool
}

// IsDecided reports whether the ring has taken the node's report into account. After a restore, earlier rings may name another primary
// for a slot whose newest state is on this node.
func (s *Ring) IsDecided() bool {
	return s.View != nil && s.former == nil && !s.isUndecided && s.View.Table.Version.Compare(s.decidedAt) >= 0
}

// primaryOf reports whether the node serves the slot, and returns the slot's epoch.
func (s *Ring) primaryOf(slot api.Slot) (bool, api.Epoch) {
	primary := s.View.Table.Primary(slot)
	return primary == s.self && primary != ring.NoNode, s.View.Table.Epochs[slot]
}

// SlotState returns the node's role in a slot according to the ring alone. Without a ring, no node has any. A cache serves every slot.
func (s *Ring) SlotState(slot api.Slot) replication.SlotStatus {
	status := replication.SlotStatus{Changed: s.superseded}
	if s.View == nil || int(slot) >= s.View.Table.Bits.Slots() {
		return status
	}
	primary, epoch := s.primaryOf(slot)
	status.Epoch, status.Owner = epoch, s.ownerOf(slot)
	if primary || s.View.Settings.Cache {
		status.State = replication.Serving
	}
	return status
}

// ownerOf returns the node that serves the slot, or "" if none does.
func (s *Ring) ownerOf(slot api.Slot) api.NodeID {
	owner, _ := s.View.Table.Node(s.View.Table.Primary(slot))
	return owner.ID
}

// SlotCount returns the number of slots of which the node has a replica.
func (s *Ring) SlotCount() int {
	if s.View == nil || s.self == ring.NoNode {
		return 0
	}
	count := 0
	for _, index := range s.View.Table.Owners {
		if index == s.self {
			count++
		}
	}
	return count
}

// Holder holds the newest ring, and lets goroutines wait for a newer one.
type Holder struct {
	id      api.NodeID
	Current atomic.Pointer[Ring]

	publish sync.Mutex // held while current is replaced; readers take no lock
}

// NewHolder returns the Holder of a node that has no ring yet.
func NewHolder(id api.NodeID) *Holder {
	r := &Holder{id: id}
	r.Current.Store(&Ring{self: ring.NoNode, superseded: make(chan struct{})})
	return r
}

// advance replaces the current ring by view if that is newer, and reports whether it was.
func (r *Holder) advance(view *ring.View) bool {
	r.publish.Lock()
	defer r.publish.Unlock()
	last := r.Current.Load()
	if last.View != nil && view.Table.Version.Compare(last.View.Table.Version) <= 0 {
		return false
	}
	next := *last
	next.View, next.self, next.former = view, view.Table.IndexOf(r.id), unreportedRing(last, view)
	r.replace(last, &next)
	return true
}

// unreportedRing returns the ring that the node has to report once view is current. A ring that has not been reported
// yet stays the one to report: the node cannot have gained slots since.
func unreportedRing(last *Ring, view *ring.View) *ring.View {
	former := last.former
	if former == nil {
		former = last.View
	}
	generation := view.Table.Version.Generation
	if former == nil || former.Table.Version.Generation >= generation || generation <= last.reported {
		return nil
	}
	return former
}

// SetFormer sets the ring of the node's previous run as the one to report. It must be called before any other method.
func (r *Holder) SetFormer(saved *ring.View) {
	r.publish.Lock()
	defer r.publish.Unlock()
	r.replace(r.Current.Load(), &Ring{self: ring.NoNode, former: saved})
}

// MarkReported records that the node has sent its report for a generation, or need not send one.
func (r *Holder) MarkReported(generation uint64, isSent bool) {
	r.publish.Lock()
	defer r.publish.Unlock()
	last := r.Current.Load()
	if generation <= last.reported {
		return
	}
	next := *last
	next.reported, next.former, next.isUndecided = generation, nil, isSent || last.isUndecided
	r.replace(last, &next)
}

// NoteLeaderVersion takes the version from the response to a heartbeat.
func (r *Holder) NoteLeaderVersion(version api.Version) {
	r.publish.Lock()
	defer r.publish.Unlock()
	if last := r.Current.Load(); last.isUndecided {
		next := *last
		next.decidedAt, next.isUndecided = version, false
		r.replace(last, &next)
	}
}

// replace wakes those who wait for the next Ring. The caller has the lock.
func (r *Holder) replace(last, next *Ring) {
	next.superseded = make(chan struct{})
	r.Current.Store(next)
	close(last.superseded)
}

// RingBefore returns the newest ring from before a generation that the node acted on, or nil if there is none.
func (s *Ring) RingBefore(generation uint64) *ring.View {
	switch {
	case s.former != nil && s.former.Table.Version.Generation < generation:
		return s.former
	case s.View != nil && s.View.Table.Version.Generation < generation:
		return s.View
	default:
		return nil
	}
}

// WaitFor waits until a ring satisfies the condition or ctx ends. It returns the newest one in either case.
func (r *Holder) WaitFor(ctx context.Context, condition func(*Ring) bool) *Ring {
	for {
		now := r.Current.Load()
		if condition(now) {
			return now
		}
		select {
		case <-now.superseded:
		case <-ctx.Done():
			return r.Current.Load()
		}
	}
}
