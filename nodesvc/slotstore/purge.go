package slotstore

import (
	"context"
	"errors"

	"github.com/stead-io/stead/api"
)

// Purge implements nodesvc.Keyed.
func (s *Store) Purge(context.Context, api.Slot) error { return errors.ErrUnsupported }
