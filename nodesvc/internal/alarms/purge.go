package alarms

import (
	"context"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// Purge returns when the files no longer have a byte of what was deleted from a slot, see slotstore.Store.
func (s *Store) Purge(ctx context.Context, slot api.Slot) error {
	if slots := s.slots(); slots != nil {
		return slots.Purge(ctx, slot)
	}
	return nil
}

// Deletions returns the slots that wait for a purge.
func (s *Store) Deletions() []slotstore.Deletion {
	if slots := s.slots(); slots != nil {
		return slots.Deletions()
	}
	return nil
}

// Purged says that a slot was purged after Deletions returned it.
func (s *Store) Purged(deletion slotstore.Deletion) error { return s.slots().Purged(deletion) }
