package perkey

import (
	"context"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/releasecall"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/keydir"
	"github.com/stead-io/stead/nodesvc/internal/sidecar/releases"
)

// errUncommitted says that a release has started, and the replicas cannot take its first writes now.
var errUncommitted = api.NewProblem(api.CodeNotConfirmed, "the start of the key's release could not be replicated")

// recipe says how to start a process in a key's directory.
type recipe struct {
	command, env []string
	healthPath   string
	secret       string // empty: {secret} is no placeholder
}

// recipe returns that of the sidecar's own command.
func (c Config) recipe() recipe {
	return recipe{command: c.Command, env: c.Env, healthPath: c.HealthPath}
}

func (r recipe) mentions(placeholder string) bool {
	return slices.ContainsFunc(slices.Concat(r.command, r.env), func(word string) bool { return releasecall.HasPlaceholder(word, placeholder) })
}

// chooseRelease gives the life its run and its recipe: for an operator's command, or with nil for the key's program. The directory is in
// place. After an error it is closed; otherwise the caller ends the run.
func (l *life) chooseRelease(command []string) (err error) {
	use := releases.Use{Slot: l.slot, Key: l.key, Held: l.held}
	if command == nil {
		use.Stop = l.stop
	}
	if l.run, err = l.config.Releases.Begin(l.stopping, use); err != nil {
		l.dir.Sleep()
		return err
	}
	l.recipe = l.config.recipe()
	if release := l.run.Release; release.Number > 0 {
		l.recipe.command, l.recipe.healthPath = release.Command, release.Health
	}
	if command != nil {
		l.recipe.command = command
	}
	l.recipe.env = slices.Concat(l.recipe.env, l.run.Env)
	if l.config.AllowDeploy && l.recipe.mentions(releases.SecretPart) {
		if l.recipe.secret, err = l.run.Secret(); err != nil {
			l.run.End()
			l.dir.Sleep()
		}
	}
	return err
}

// fallBack has the key's next life start its former release, after another one has failed to start and its writes were undone. If
// they were replicated after all, that life finds the other release in the settings.
func (l *life) fallBack(cause error, isToBlame bool) {
	if !isToBlame {
		l.run.Postpone(cause)
		return
	}
	l.crashes.Add(1)
	l.run.Fail(cause, l.lastOutput(linesKept))
}

// discardUpgrade removes the directory of a key whose upgrade was undone, so that not even an excluded file of that release is left.
func (l *life) discardUpgrade() {
	if err := l.dirs.Remove(l.slot, l.key, keydir.Leftovers{}); err != nil {
		l.config.Logger.Warn("cannot remove the files of a release that has not started", "key", string(l.key), "error", err)
	}
}

// Start returns when the key's program is ready, and so has tried the releases that are due. It stops a program that no request has used.
func (k *Keeper) Start(ctx context.Context, key []byte) error {
	slot, err := k.slotOf(key)
	for isReady := false; err == nil && !isReady; {
		var l *life
		var hasJoined bool
		if l, hasJoined, err = k.joinLife(key, slot, false, true); err != nil {
			break
		}
		if isReady, err = k.await(ctx, l, hasJoined); isReady {
			l.leave(false)
		}
	}
	return err
}

// Set changes the settings of a key. It stops the key's program, whose next start has them.
func (k *Keeper) Set(ctx context.Context, key []byte, change api.KeySettingsChange) error {
	if err := k.config.Releases.Check(ctx, change); err != nil {
		return err
	}
	return k.exclusive(ctx, key, func(l *life) error {
		l.forget()
		return k.config.Releases.Set(l.held, l.slot, key, change)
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
