package perkey

import (
	"context"
	"errors"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir/place"
)

// A life ends when its key is deleted, or replaced by another life. Nothing that this node has of it may reach the next one.

// endLife comes before the record that ends the key's life. The key's program has stopped.
func (a *activation) endLife(ctx context.Context) error {
	a.keeper.forgetLife(a.slot, a.key)
	return a.log.Delete(ctx)
}

// forgetLife forgets what the Keeper has in memory about the programs that a key has run.
func (k *Keeper) forgetLife(slot api.Slot, key []byte) {
	k.recent.forget(slot, key)
	k.failedStarts.forget(slot, key)
	k.losses.forget(key)
}

// followDeletions notes the lives that end while the node is no primary, or in a restore.
func (k *Keeper) followDeletions() {
	k.config.Store.OnDelete(func(slot api.Slot, key []byte) {
		k.forgetLife(slot, key)
		k.unswept.Store(slot, nil)
	})
	k.config.Store.OnRestore(func(slot api.Slot) { k.unswept.Store(slot, nil) })
}

// sweepEnded removes the directories of ended lives in a slot that the node serves. It reports whether none is left.
func (k *Keeper) sweepEnded(slot api.Slot) (isDone bool) {
	keys, err := k.dirs.Keys(slot)
	for _, key := range keys {
		if k.dirs.HasEnded(slot, key) {
			err = errors.Join(err, k.holdAsleep(slot, key, (*activation).removeEnded))
		}
	}
	return err == nil
}

// removeEnded removes the key's directory, once the replicas have confirmed that its life has ended.
func (a *activation) removeEnded() error {
	hasEnded := false
	err := a.config.Node.Read(a.stopping, a.key, func() error {
		hasEnded = a.keeper.dirs.HasEnded(a.slot, a.key)
		return nil
	})
	if err != nil || !hasEnded {
		return err
	}
	return a.keeper.dirs.Remove(a.slot, a.key, place.Leftovers{})
}
