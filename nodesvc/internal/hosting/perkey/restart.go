package perkey

import "context"

// Restart stops a key's program, and forgets its crashes. Its next request starts it.
func (k *Keeper) Restart(ctx context.Context, key []byte) error {
	return k.holder.interrupting(ctx, key, func(a *activation) error {
		stored, err := k.Export(a.held, key)
		if err == nil {
			stored.Close()
			k.roster.forgive(a.key)
			err = k.config.Releases.Forgive(a.held, a.slot, key)
		}
		return err
	})
}
