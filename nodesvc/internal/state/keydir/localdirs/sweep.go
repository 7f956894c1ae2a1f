package localdirs

import (
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// SweepInterval is the time between two looks for slots that have left. A slot that is gone at two of them loses its directories here.
// Until then, a node that restarts finds them in place.
const SweepInterval = 30 * time.Second

// Node is the part of a node.Node that tells where slots are.
type Node interface {
	ID() api.NodeID
	View() *ring.View
	Owns(api.Slot) bool
}

// HasLeft reports whether the ring gives a slot to another node.
func HasLeft(node Node, slot api.Slot) bool {
	view := node.View()
	if view == nil || int(slot) >= view.Table.Bits.Slots() || node.Owns(slot) {
		return false
	}
	primary, hasPrimary := view.Table.Node(view.Table.Primary(slot))
	return hasPrimary && primary.ID != node.ID()
}

// Sweep calls remove for the directories of slots that have left, and had at the call before. It returns the first error. Calls do not
// overlap. The directories of a damaged slot stay, see lastcopy.go.
func (s *Set) Sweep(node Node, remove func(slot api.Slot, key []byte) error) error {
	slots, first := s.Slots()
	note := func(err error) {
		if first == nil {
			first = err
		}
	}
	before := s.gone
	s.gone = make(map[api.Slot]bool)
	for _, slot := range slots {
		s.gone[slot] = HasLeft(node, slot) && !s.Config.Store.IsDamaged(slot)
		if !s.gone[slot] || !before[slot] {
			continue
		}
		keys, err := s.Keys(slot)
		note(err)
		for i := 0; i < len(keys) && HasLeft(node, slot); i++ {
			note(remove(slot, keys[i]))
		}
	}
	return first
}
