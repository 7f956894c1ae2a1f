package keystate

import "github.com/stead-io/stead/api"

// While a slot is damaged, the files that the service uses may be the last copy of what the store has lost. So their keepers remove none
// of them, and learn how the damage ends.

// NoteDamage says that a slot is damaged. The node calls it.
func (s *Store) NoteDamage(slot api.Slot) error {
	defer s.totals.replacing(slot, nil)()
	defer s.free.forget(slot)
	s.damaged.Store(slot, nil)
	return s.Store.NoteDamage(slot)
}

// IsDamaged reports whether the store may lack any of a slot's writes, and waits for a copy or for an operator.
func (s *Store) IsDamaged(slot api.Slot) bool {
	_, isDamaged := s.damaged.Load(slot)
	return isDamaged
}

// AcceptDamage says that a damaged slot continues with what is left of it. The node calls it.
func (s *Store) AcceptDamage(slot api.Slot) { s.endDamage(slot, true) }

// OnDamageEnd adds a function that is called before a slot is served that was damaged. Unless isAccepted, a copy has replaced the slot.
// The function may read the store, and must not call the node.
func (s *Store) OnDamageEnd(ended func(slot api.Slot, isAccepted bool)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.damageObservers = append(s.damageObservers, ended)
}

func (s *Store) endDamage(slot api.Slot, isAccepted bool) {
	if !s.IsDamaged(slot) {
		return
	}
	s.mu.RLock()
	observers := s.damageObservers
	s.mu.RUnlock()
	for _, ended := range observers {
		ended(slot, isAccepted)
	}
	s.damaged.Delete(slot)
}
