package keystate

import "github.com/stead-io/stead/api"

// OnDelete adds a function that is called after a record has deleted a key's directory, or all of a key, like those of OnApply.
func (s *Store) OnDelete(deleted func(slot api.Slot, key []byte)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.deleteObservers = append(s.deleteObservers, deleted)
}

// noteDeletion calls these functions if a record that was applied without an error is such a one. It returns err.
func (s *Store) noteDeletion(slot api.Slot, r record, err error) error {
	if err != nil || !(r.kind == filesCommitted && r.deletesDirectory() || r.kind == keyReplaced && r.manifest.isEmpty()) {
		return err
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, observe := range s.deleteObservers {
		observe(slot, r.key)
	}
	return nil
}

// deletesDirectory reports whether a record of kind filesCommitted deletes the index.
func (r record) deletesDirectory() bool { return r.files[len(r.files)-1].kind == databaseDeleted }

func (m manifest) isEmpty() bool { return len(m.files) == 0 && m.value == nil }
