package sidecar

import (
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
	"github.com/stead-io/stead/nodesvc/internal/state/memorystate"
)

// openMemory begins to replicate what the service keeps in memory. The node is open.
func (s *Sidecar) openMemory() {
	store := memoryStore{node: s.node, state: s.state}
	states := memorystate.New(memorystate.Config{
		Node: s.node, Store: store, Update: store.update, Set: keystate.ValueRecord, Append: keystate.AppendRecord, Warm: s.warmService(), Logger: s.logger,
		CheckFull: s.node.Limiter.CheckFull,
	})
	s.state.OnValue(func(c keystate.ValueChange) {
		if !keystate.IsStampKey(c.Key) && (s.config.SQLite == "" || !keystate.IsModeKey(c.Key)) {
			states.Changed(c.Slot, c.Key, c.Appended, c.Data)
		}
	})
	s.state.OnApply(func(name keystate.Name, _ []uint32) {
		if name.Key == nil {
			states.SlotChanged(name.Slot)
		}
	})
	s.memory = states
}
