package archiving

import (
	"context"
	"slices"

	"github.com/stead-io/stead/api"
)

// Erasures is a control plane that has the records of erasures.
type Erasures interface {
	ErasedKeys(context.Context, *api.Slot) (api.ErasedKeys, error)
}

// erasedKeys are the records of the erasures in one slot.
type erasedKeys struct {
	records  []api.ErasedKey
	settings api.Settings
}

// erasedIn asks the control plane. Whatever gives a key a state from an archive asks first, because former archives keep erased keys.
func (a *Agent) erasedIn(ctx context.Context, slot api.Slot) (erasedKeys, error) {
	list, err := a.Erasures.ErasedKeys(ctx, &slot)
	if err != nil {
		return erasedKeys{}, api.NewProblem(api.CodeNoRing, "cannot ask the control plane which keys are erased: %v", err)
	}
	return erasedKeys{list.Keys, a.Node.View().Settings}, nil
}

// of returns the record of a key's last erasure, or nil.
func (e erasedKeys) of(key []byte) *api.ErasedKey {
	if len(e.records) == 0 {
		return nil
	}
	hash := api.HashErased(e.settings, key)
	if i := slices.IndexFunc(e.records, func(record api.ErasedKey) bool { return record.Hash == hash }); i >= 0 {
		return &e.records[i]
	}
	return nil
}
