package perkey

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/releasecall"
	"github.com/stead-io/stead/internal/secrets"
	"github.com/stead-io/stead/nodesvc/internal/hosting/program"
	"github.com/stead-io/stead/nodesvc/internal/hosting/releases"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyalarms"
)

var errInTrial = api.NewProblem(api.CodeServiceUnhealthy, "the node only tries this program, and serves no key yet")

// trial is the start of a program for a scratch key, which has no slot. Nothing of it is stored. It implements program.Owner.
type trial struct {
	keeper    *Keeper
	key       []byte
	release   *releases.Run
	hasCalled atomic.Bool // the program has tried to act on another key
}

// TryFirst returns an error unless each program of Settings.TryFirst starts for a scratch key, and responds. The node has the ring and the
// list of programs, and need not have registered.
func (k *Keeper) TryFirst(ctx context.Context) error {
	failures := make([]error, len(k.config.TryFirst))
	places := make(chan struct{}, min(k.config.AwakeMax, k.programs.Turns()))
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
	t := &trial{keeper: k, key: releasecall.NewScratchKey(), release: run}
	spec := program.Spec{
		Key: t.key, Dir: k.programs.NewScratch(), Run: run, Recipe: k.config.recipeOf(run), IsScratch: true, Owner: t, Recorder: noRecorder{},
	}
	if k.config.AllowDeploy {
		spec.Recipe.Secret = hex.EncodeToString(secrets.New())
	}
	defer k.programs.Discard(spec.Dir, t.key)
	if err := k.copyTemplate(spec.Dir); err != nil {
		return fmt.Errorf("cannot make a directory from the template: %w", err)
	}
	return t.run(ctx, spec)
}

func (t *trial) run(ctx context.Context, spec program.Spec) error {
	config := &t.keeper.config
	p, err := t.keeper.programs.Start(ctx, spec)
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, config.StartTimeout)
		defer cancel()
		err = p.CheckRoot(ctx)
		if err != nil {
			err = fmt.Errorf("it does not respond to GET /: %w", err)
		}
	}
	if p != nil {
		p.End()
	}
	output := p.LastOutput(program.LinesKept)
	switch {
	case err == nil:
		return nil
	case t.hasCalled.Load(): // the refusal may be the cause
		config.Logger.Info("a program needs other keys to become ready, so its trial ends there", "reason", err)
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

func (t *trial) Register(p *program.Program)   { t.keeper.trials.Store(p.Token, t) }
func (t *trial) Launched(*program.Program)     {}
func (t *trial) AwaitStuck(p *program.Program) { p.AwaitAll(t.keeper.life.patient) }
func (t *trial) Unregister(p *program.Program) { t.keeper.trials.Delete(p.Token) }

// noRecorder implements program.Recorder for a scratch key, which has neither a log nor usage.
type noRecorder struct{}

func (noRecorder) Output(string)                 {}
func (noRecorder) Warn(string)                   {}
func (noRecorder) Connection(error)              {}
func (noRecorder) WatchCPU(func() time.Duration) {}
