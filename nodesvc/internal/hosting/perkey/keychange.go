package perkey

import (
	"context"

	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/nodesvc/fulldisk"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/place"
)

// CheckKey returns a problem if a key cannot have a program, unless it holds files of a release, which a rebuild writes.
func (k *Keeper) CheckKey(key []byte) error {
	if releasecall.IsPieceKey(key) {
		return nil
	}
	return k.config.recipe().CheckKey(key)
}

// AroundKeyChange stops a key's program, replicates what it has saved, and calls replace, which replaces or deletes all of the key in the
// store. Requests wait meanwhile, and the next one starts the program on what the store has then. The context of replace holds the slot.
// replace must not return while a record of it may still be applied.
func (k *Keeper) AroundKeyChange(ctx context.Context, key []byte, isDeletion bool, replace func(held context.Context) error) error {
	k.roster.endShell(key)
	alone := k.holder.exclusive
	if isDeletion {
		alone = k.holder.interrupting
		ctx = fulldisk.Freeing(ctx)
	}
	return alone(ctx, key, func(a *activation) error {
		held, cancel := context.WithCancel(a.held)
		defer cancel()
		defer context.AfterFunc(a.stopping, cancel)()
		before, err := k.config.Store.DirectoryVersion(a.slot, key)
		if err == nil && isDeletion {
			err = k.lives.deleteAnnexes(ctx, held, a)
		}
		if err != nil {
			return err
		}
		err = replace(keyops.WithLifeEnd(held, func(ctx context.Context) error { return k.lives.end(ctx, a) }))
		if after, _ := k.config.Store.DirectoryVersion(a.slot, key); after == before && err != nil {
			return err
		}
		k.roster.forgive(a.key)
		if err := k.dirs.Remove(a.slot, key, place.Leftovers{Discard: true}); err != nil { // no program starts on them
			k.config.Logger.Error("cannot remove the former files of a key that was copied or deleted", "key", string(key), "error", err)
		}
		return err
	})
}
