package perkey

import (
	"context"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/keysettings"
	"github.com/stead-io/stead/internal/releasecall"
	"github.com/stead-io/stead/nodesvc/internal/hosting/program"
	"github.com/stead-io/stead/nodesvc/internal/hosting/releases"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir"
)

// errUncommitted says that a release has started, and the replicas cannot take its first writes now.
var errUncommitted = api.NewProblem(api.CodeNotConfirmed, "the start of the key's release could not be replicated")

// errNoCommand is for a key without a program on a node that only runs releases.
var errNoCommand = api.NewProblem(api.CodeStateUnusable, "the key has no program, and its node has no command").
	WithNext("stead keys set KEY --program NAME")

// recipe returns that of the sidecar's own command.
func (c *Config) recipe() program.Recipe {
	return program.Recipe{Command: c.Command, Env: c.Env, HealthPath: c.HealthPath}
}

// recipeOf returns the recipe of a run, without its secret.
func (c *Config) recipeOf(run *releases.Run) program.Recipe {
	r := c.recipe()
	if run.Release.Number > 0 {
		r.Command, r.HealthPath = run.Release.Command, run.Release.Health
	}
	r.Env = slices.Concat(r.Env, run.Env)
	return r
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

// Set changes the settings of a key. It stops the key's program, whose next start has them.
func (k *Keeper) Set(ctx context.Context, key []byte, change api.KeySettingsChange) error {
	if err := k.config.Releases.Check(ctx, change); err != nil {
		return err
	}
	return k.holder.exclusive(ctx, key, func(a *activation) error {
		k.roster.forgive(a.key)
		return k.config.Releases.Set(a.held, a.slot, key, change)
	})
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

// checkRunsImage returns a problem unless a key may get links that lead out of its directory.
func (k *Keeper) checkRunsImage(key []byte, exists bool) error {
	runsImage, err := k.config.Releases.RunsImage(key, exists)
	if err == nil && !runsImage {
		return keydir.ErrTextLinks
	}
	return err
}

// errNoSandbox is for a key whose files may name process.SandboxData. Here, that would be one directory for all keys.
var errNoSandbox = api.NewProblem(api.CodeStateUnusable, "the key has run in a sandbox, and this node has none").
	WithNext("start all sidecars with --sandbox; to do without one, export the key and import it")
