package perkey

import (
	"context"
	"sync"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
	"github.com/stead-io/stead/nodesvc/internal/state/keystate"
)

// A life ends when its key is deleted, or replaced by another life. Nothing that this node has of it may reach the next one.

// lives ends all that the node keeps about the programs that a key has run.
type lives struct {
	recent       *recentCounts
	failedStarts *failedStarts
	losses       *losses
	large        *largeKeys
	unswept      sync.Map // api.Slot → nil, if the store has dropped keys there since the last sweep
}

// end comes before the record that ends the key's life. The key's program has stopped.
func (l *lives) end(ctx context.Context, a *activation) error {
	l.forget(a.slot, a.key)
	return a.log.Delete(ctx)
}

// deleteAnnexes ends the key's life, and for an erasure deletes its usage. That comes first, because the archive erases up to the deletion.
func (l *lives) deleteAnnexes(asked, held context.Context, a *activation) error {
	if err := keyops.CheckLife(asked); err != nil {
		return err
	}
	if err := l.end(held, a); err != nil || !keyops.IsErasure(asked) {
		return err
	}
	a.meter.Mute()
	return a.meter.Delete(held)
}

// forget forgets what the node has in memory about the programs that a key has run.
func (l *lives) forget(slot api.Slot, key []byte) {
	l.recent.forget(slot, key)
	l.failedStarts.forget(slot, key)
	l.losses.forget(key)
	l.large.forget(key)
}

// followDeletions notes the lives that end while the node is no primary, or in a restore.
func (l *lives) followDeletions(store *keystate.Store) {
	store.OnDelete(func(slot api.Slot, key []byte) {
		l.forget(slot, key)
		l.unswept.Store(slot, nil)
	})
	store.OnRestore(func(slot api.Slot) { l.unswept.Store(slot, nil) })
}
