package perkey

import (
	"context"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyops"
)

// Set changes the settings of a key. It stops the key's program, whose next start has them.
func (k *Keeper) Set(ctx context.Context, key []byte, change api.KeySettingsChange) error {
	if err := k.config.Releases.Check(ctx, change); err != nil {
		return err
	}
	return k.holder.exclusive(ctx, key, func(a *activation) error {
		if err := keyops.CheckLife(ctx); err != nil {
			return err
		}
		if k.config.isGroup(key) {
			if err := k.runner.require(a, true); err != nil {
				return err
			}
		}
		k.roster.forgive(a.key)
		return k.config.Releases.Set(a.held, a.slot, key, change)
	})
}
