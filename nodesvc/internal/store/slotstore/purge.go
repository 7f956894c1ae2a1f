package slotstore

import (
	"context"
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/store/scrub"
)

func (s *pebbleStore) Purge(ctx context.Context, slot api.Slot) (err error) {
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
