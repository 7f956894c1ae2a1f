package keystate

import "github.com/stead-io/stead/api"

// While a slot is damaged, the files that the service uses may be the last copy of what the store has lost. So their keepers mark them
// when the damage begins. The marks outlast it, however it ends.

// NoteDamage says that a slot is damaged. The node calls it.
func (s *Store) NoteDamage(slot api.Slot) error {
	defer s.totals.replacing(slot, nil)()
	defer s.free.forget(slot)
	s.damaged.Store(slot, nil)
	s.hooks.tell(&s.hooks.damageObservers, slot)
	return s.Store.NoteDamage(slot)
}

// IsDamaged reports whether the store may lack any of a slot's writes, and waits for a copy or for an operator.
func (s *Store) IsDamaged(slot api.Slot) bool {
	_, isDamaged := s.damaged.Load(slot)
	return isDamaged
}

// AcceptDamage says that a damaged slot continues with what is left of it. The node calls it.
func (s *Store) AcceptDamage(slot api.Slot) {
	s.hooks.tell(&s.hooks.acceptObservers, slot)
	s.damaged.Delete(slot)
}

// OnDamage adds a function that is called for each damaged slot while the node opens. It must not read the store, or call the node.
func (s *Store) OnDamage(damaged func(api.Slot)) { s.hooks.observe(&s.hooks.damageObservers, damaged) }

// OnAccept adds a function that AcceptDamage calls before the slot is served. It may read the store, and must not call the node.
func (s *Store) OnAccept(accepted func(api.Slot)) {
	s.hooks.observe(&s.hooks.acceptObservers, accepted)
}

// OnRestore adds such a function for a slot that a copy or a backup has replaced.
func (s *Store) OnRestore(restored func(api.Slot)) { s.hooks.observe(&s.hooks.copyObservers, restored) }
