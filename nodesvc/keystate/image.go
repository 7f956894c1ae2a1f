package keystate

import (
	"errors"
	"io"
	"iter"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
)

// ViewKey implements nodesvc.Keyed.
func (s *Store) ViewKey(api.Slot, []byte) (nodesvc.View, error) { return nil, errors.ErrUnsupported }

// Install implements nodesvc.Keyed.
func (s *Store) Install(api.Slot, []byte, io.Reader) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) { yield(nil, errors.ErrUnsupported) }
}
