package perkey

import (
	"context"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keysettings"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir"
)

// Create creates a key from the template. If it exists, the error is api.CodePrecondition, and its program keeps running. Without force,
// it refuses a template whose files name its directory, or another key's.
func (k *Keeper) Create(ctx context.Context, key []byte, force bool) error {
	return k.create(ctx, key, force, nil)
}

// CreateWith is Create for a key that has settings from the beginning.
func (k *Keeper) CreateWith(ctx context.Context, key []byte, change api.KeySettingsChange) error {
	if err := k.config.Releases.Check(ctx, change); err != nil {
		return err
	}
	value, err := k.config.Releases.Initial(key, change)
	if err != nil {
		return err
	}
	return k.create(ctx, key, change.Force, value)
}

// create gives the key a value too. nil stands for that of the default program.
func (k *Keeper) create(ctx context.Context, key []byte, force bool, value []byte) error {
	if _, err := k.checkNew(ctx, key, keydir.Import{}); err != nil {
		return err
	}
	err := k.holder.exclusive(ctx, key, func(a *activation) error {
		if _, err := k.checkNew(a.held, key, keydir.Import{}); err != nil {
			return err
		}
		return k.template.create(a, force, value)
	})
	if err == nil {
		k.config.Node.Keys.Created(ctx, key)
	}
	return err
}

// checkHasProgram refuses the settings of a new key that would have nothing to run.
func (c *Config) checkHasProgram(key, value []byte) error {
	if len(c.Command) > 0 {
		return nil
	}
	settings, err := keysettings.Decode(key, value)
	if err == nil && settings.Program == "" {
		return releasecall.ErrNoProgram
	}
	return err
}
