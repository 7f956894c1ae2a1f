package slotstore

import (
	"context"
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/store/scrub"
)

// Purge implements that method of nodesvc.Keyed. It rewrites the tables that have a part of the slot, and those files of large values
// and of package blob that have a deleted one. It waits for the views and cursors that are open, of any slot. Concurrent calls share their work.
//
// The database's manifest may still name some deleted keys, without their values.
func (s *Store) Purge(ctx context.Context, slot api.Slot) (err error) {
	if s.files == nil {
		return s.Err()
	}
	defer s.db.recoverPanic(&err)
	span := scrub.Span{Before: keyOf(slot, nil), After: keyOf(slot, []byte{partEnd})}
	if err = s.blobs.purge(ctx, slot); err == nil { // first, because their entries have keys
		err = s.purger.Purge(ctx, s.files, span)
	}
	if err != nil {
		return fmt.Errorf("cannot purge the store: %w", err)
	}
	return nil
}
