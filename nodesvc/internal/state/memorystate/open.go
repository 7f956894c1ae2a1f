package memorystate

import (
	"context"
	"log/slog"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/node"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// OpenConfig says where the states are stored.
type OpenConfig struct {
	Node         *node.Node // is open
	Store        *keystate.Store
	HasDatabases bool                                // the store also has the service's databases, whose modes are values
	Warm         func(context.Context, Change) error // see WarmService; nil: the services of replicas get no changes
	Logger       *slog.Logger
}

// Open returns the States of a sidecar. It connects them with the node, the replicated store and the services of replicas.
func Open(config OpenConfig) *States {
	store := memoryStore{node: config.Node, state: config.Store}
	states := New(Config{
		Node: config.Node, Store: store, Update: store.update, Set: keystate.ValueRecord, Append: keystate.AppendRecord, Warm: config.Warm, Logger: config.Logger,
		CheckFull: config.Node.Limiter.CheckFull,
	})
	config.Store.OnValue(func(c keystate.ValueChange) {
		if !keystate.IsStampKey(c.Key) && (!config.HasDatabases || !keystate.IsModeKey(c.Key)) {
			states.Changed(c.Slot, c.Key, c.Appended, c.Data)
		}
	})
	config.Store.OnApply(func(name keystate.Name, _ []uint32) {
		if name.Key == nil {
			states.SlotChanged(name.Slot)
		}
	})
	return states
}

// memoryStore has the states that a service keeps in memory. They are values, as are the stamps with the times of their last writes.
type memoryStore struct {
	node  *node.Node
	state *keystate.Store
}

// Value implements Store. Each request reads its key's state first, so no service or client gets at a stamp.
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
