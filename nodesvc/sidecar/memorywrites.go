package sidecar

import (
	"context"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// memoryStore has the states that a service keeps in memory. They are values, as are the stamps with the times of their last writes.
type memoryStore struct {
	node  *node.Node
	state *keystate.Store
}

// Value implements memorystate.Store. Each request reads its key's state first, so no service or client gets at a stamp.
func (m memoryStore) Value(slot api.Slot, key []byte) ([]byte, error) {
	if keystate.IsStampKey(key) {
		return nil, api.NewProblem(api.CodeBadKey, "the key is reserved")
	}
	return m.state.Value(slot, key)
}

// update is Node.Update with the key's stamp.
func (m memoryStore) update(ctx context.Context, key []byte, propose func() ([]byte, error)) (any, error) {
	hasRecord := false
	err := m.node.UpdateParts(ctx, key, m.state.Stamped(m.node.View().Slot(key), key, func(yield func([]byte, error) bool) {
		if record, err := propose(); err == nil && record != nil {
			hasRecord = true
			yield(record, nil)
		}
	}))
	if hasRecord || err != nil {
		return nil, err
	}
	return m.node.Update(ctx, key, propose) // unlike UpdateParts, it confirms the state that propose has found no reason to change
}
