package perkey

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/releasecall"
	"github.com/stead-io/stead/internal/secrets"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyalarms"
)

var errInTrial = api.NewProblem(api.CodeServiceUnhealthy, "the node only tries this program, and serves no key yet")

// trial is the start of a program for a scratch key, which has no slot. Nothing of it is stored.
type trial struct {
	dir       string
	hasCalled atomic.Bool // the program has tried to act on another key
}

// TryFirst returns an error unless each program of Settings.TryFirst starts for a scratch key, and responds. The node has the ring and the
// list of programs, and need not have registered.
func (k *Keeper) TryFirst(ctx context.Context) error {
	failures := make([]error, len(k.config.TryFirst))
	places := make(chan struct{}, min(k.config.AwakeMax, cap(k.starting)))
	var trying sync.WaitGroup
	for i, text := range k.config.TryFirst {
		choice, _ := releasecall.ParseChoice(text) // Validate has checked it
		places <- struct{}{}
		trying.Go(func() {
			defer func() { <-places }()
			if err := k.tryScratch(ctx, choice); err != nil {
				failures[i] = fmt.Errorf("%s fails: %w", choice.Describe(), err)
			}
		})
	}
	trying.Wait()
	return cmp.Or(failures...)
}

func (k *Keeper) tryScratch(ctx context.Context, choice releasecall.Choice) error {
	if choice.Program == "" && len(k.config.Command) == 0 {
		return k.checkNoKeyNeedsCommand()
	}
	run, err := k.config.Releases.BeginTrial(ctx, choice)
	if run == nil {
		return err
	}
	run.Alarms = keyalarms.NewScratchDraft()
	a := &activation{
		keeper:   k,
		config:   &k.config,
		key:      releasecall.NewScratchKey(),
		serves:   true,
		stopping: ctx,
		run:      run,
		recipe:   k.config.recipeOf(run),
		trial:    &trial{dir: k.newRun()},
	}
	if k.config.AllowDeploy {
		a.recipe.secret = hex.EncodeToString(secrets.New())
	}
	defer k.discard(a.trial.dir, a.key)
	if err := k.copyTemplate(a.trial.dir); err != nil {
		return fmt.Errorf("cannot make a directory from the template: %w", err)
	}
	return a.runTrial()
}

func (a *activation) runTrial() error {
	err := a.start()
	if err == nil {
		ctx, cancel := context.WithTimeout(a.stopping, a.config.StartTimeout)
		defer cancel()
		if _, _, err = a.get(ctx, "/"); err != nil {
			err = fmt.Errorf("it does not respond to GET /: %w", err)
		}
	}
	a.endProgram()
	output := a.lastOutput(linesKept)
	switch {
	case err == nil:
		return nil
	case a.trial.hasCalled.Load(): // the refusal may be the cause
		a.config.Logger.Info("a program needs other keys to become ready, so its trial ends there", "reason", err)
		return nil
	case output != "":
		return fmt.Errorf("%w; its last lines:\n%s", err, output)
	}
	return err
}

func (k *Keeper) checkNoKeyNeedsCommand() error {
	key, err := k.config.Releases.KeyWithoutProgram()
	if err != nil || key == nil {
		return err
	}
	return fmt.Errorf("there is none, but the key %s runs it; first give such keys a program: stead keys set KEY --program NAME", api.EncodeKey(key))
}

// refuses reports whether a program's request to its sidecar may reach another key, and notes that.
func (t *trial) refuses(path string) bool {
	if strings.HasPrefix(path, "/alarms") {
		return false
	}
	t.hasCalled.Store(true)
	return true
}

// path returns the program's directory.
func (a *activation) path() string {
	if a.trial != nil {
		return a.trial.dir
	}
	return a.dir.Path()
}
