package perkey

import (
	"context"

	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
)

// Undelete has deleted files return, by their names. The key's program is stopped meanwhile.
func (k *Keeper) Undelete(ctx context.Context, key []byte, names []string) error {
	return k.holder.exclusive(ctx, key, func(a *activation) error {
		if err := k.dirs.Local.Undelete(a.slot, key, names, a.replicate); err != nil {
			return err
		}
		k.roster.forgive(a.key) // it may have crashed for lack of these files
		return nil
	})
}

func (a *activation) replicate(records [][]byte) error {
	return a.update(a.held, dirstore.Each(records))
}
