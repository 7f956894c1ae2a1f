package keystate

import "github.com/stead-io/stead/api"

// OnDelete adds a function that is called after a record has deleted a key's directory, or all of a key, like those of OnApply.
func (s *Store) OnDelete(deleted func(slot api.Slot, key []byte)) {
	s.hooks.mu.Lock()
	defer s.hooks.mu.Unlock()
	s.hooks.deleteObservers = append(s.hooks.deleteObservers, deleted)
}

// deletesDirectory reports whether a record of kind filesCommitted deletes the index.
func (r record) deletesDirectory() bool { return r.files[len(r.files)-1].kind == databaseDeleted }

func (m manifest) isEmpty() bool { return len(m.files) == 0 && m.value == nil }
