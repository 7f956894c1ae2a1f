package memorystate

import (
	"bytes"
	"context"

	"github.com/stead-io/stead/api"
)

// AroundKeyChange calls replace, which replaces or deletes all of a key in the store. The service gets the state again afterwards, and
// what it sends with its former version is refused. The caller holds the slot, and keeps the key's requests out. replace must not return
// while a record of it may still be applied.
func (s *States) AroundKeyChange(held context.Context, slot api.Slot, key []byte, replace func() error) error {
	e := s.use(slot, key)
	defer s.leave(e)
	select {
	case e.storing <- struct{}{}:
		defer func() { <-e.storing }()
	case <-held.Done():
		return api.NewProblem(api.CodeSlotMoving, "the key's state is being stored; nothing was changed")
	}
	before, err := s.value(e)
	if err != nil {
		return err
	}
	if err = replace(); err != nil {
		if after, readErr := s.value(e); readErr == nil && bytes.Equal(before, after) {
			return err
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	s.outdate(e, e.version)
	return err
}
