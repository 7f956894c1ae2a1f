package perkey

import (
	"context"
	"errors"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/chans"
	"github.com/stead-io/stead/nodesvc/internal/state/filewarnings"
)

var errChanging = errors.New("the key's program is starting or stopping")

// Erase removes the directory of a key that was deleted. If the key's program runs, it has started from the store since, and its
// directory stays. It returns when the key has nothing in the trash.
func (k *Keeper) Erase(ctx context.Context, slot api.Slot, key []byte) error {
	k.Usage.Forget(key) // a former primary may still have some
	if err := k.eraseDirectory(ctx, slot, key); err != nil {
		return err
	}
	return k.trash.Erase(ctx, key)
}

func (k *Keeper) eraseDirectory(ctx context.Context, slot api.Slot, key []byte) error {
	a, isOwn, err := k.roster.forErasure(key, slot, func(a *activation) error { return k.dirs.Erase(slot, a.key) })
	switch {
	case err != nil:
		return err
	case a.serves() && chans.IsClosed(a.ready) && a.stopping.Err() == nil && k.config.Node.Owns(slot):
		return a.files.dir.Check()
	case !isOwn:
		return errChanging
	}
	select {
	case <-a.ended:
		return a.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Owner says which of the files that were set aside are from a key's directory.
func (k *Keeper) Owner(slot api.Slot, key []byte) filewarnings.Owner {
	return k.dirs.Local.Owner(slot, key)
}
