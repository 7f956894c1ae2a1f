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
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/internal/secrets"
	"github.com/stead-io/stead/nodesvc/internal/hosting/program"
	"github.com/stead-io/stead/nodesvc/internal/hosting/releases"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyalarms"
)

var errInTrial = api.NewProblem(api.CodeServiceUnhealthy, "the node only tries this program, and serves no key yet")

// Trials starts programs for scratch keys, before the node registers.
type Trials struct {
	config   *Config
	life     *lifetime
	programs *program.Host
	template *template
	byToken  sync.Map // has the trials whose programs run
}

// trial is the start of a program for a scratch key, which has no slot. Nothing of it is stored. It implements program.Owner.
type trial struct {
	trials    *Trials
	key       []byte
	release   *releases.Run
	hasCalled atomic.Bool // the program has tried to act on another key
}

// TryFirst returns an error unless each program of Settings.TryFirst starts for a scratch key, and responds. The node has the ring and the
// list of programs, and need not have registered.
func (s *Trials) TryFirst(ctx context.Context) error {
	failures := make([]error, len(s.config.TryFirst))
	places := make(chan struct{}, min(s.config.AwakeMax, s.programs.Turns()))
	var trying sync.WaitGroup
	for i, text := range s.config.TryFirst {
		choice, _ := releasecall.ParseChoice(text) // Validate has checked it
		places <- struct{}{}
		trying.Go(func() {
			defer func() { <-places }()
			if err := s.tryScratch(ctx, choice); err != nil {
				failures[i] = fmt.Errorf("%s fails: %w", choice.Describe(), err)
			}
		})
	}
	trying.Wait()
	return cmp.Or(failures...)
}

func (s *Trials) tryScratch(ctx context.Context, choice releasecall.Choice) error {
	if choice.Program == "" && len(s.config.Command) == 0 {
		return s.checkNoKeyNeedsCommand()
	}
	run, err := s.config.Releases.BeginTrial(ctx, choice)
	if run == nil {
		return err
	}
	run.Alarms = keyalarms.NewScratchDraft()
	t := &trial{trials: s, key: releasecall.NewScratchKey(), release: run}
	spec := program.Spec{
		Key: t.key, Dir: s.programs.NewScratch(), Run: run, Recipe: s.config.recipeOf(run), IsScratch: true, Owner: t, Recorder: noRecorder{},
	}
	if s.config.AllowDeploy {
		spec.Recipe.Secret = hex.EncodeToString(secrets.New())
	}
	defer s.programs.Discard(spec.Dir, t.key)
	if err := s.template.copyTo(spec.Dir); err != nil {
		return fmt.Errorf("cannot make a directory from the template: %w", err)
	}
	return t.run(ctx, spec)
}

// withToken returns the trial whose program has a token, or nil.
func (s *Trials) withToken(token string) *trial {
	found, _ := s.byToken.Load(token)
	t, _ := found.(*trial)
	return t
}

func (t *trial) run(ctx context.Context, spec program.Spec) error {
	config := t.trials.config
	p, err := t.trials.programs.Start(ctx, spec)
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

func (s *Trials) checkNoKeyNeedsCommand() error {
	key, err := s.config.Releases.KeyWithoutProgram()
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

func (t *trial) Register(p *program.Program)   { t.trials.byToken.Store(p.Token, t) }
func (t *trial) Launched(*program.Program)     {}
func (t *trial) AwaitStuck(p *program.Program) { p.AwaitAll(t.trials.life.patient) }
func (t *trial) Unregister(p *program.Program) { t.trials.byToken.Delete(p.Token) }

// noRecorder implements program.Recorder for a scratch key, which has neither a log nor usage.
type noRecorder struct{}

func (noRecorder) Output(string)                 {}
func (noRecorder) Warn(string)                   {}
func (noRecorder) WarnOnce(_, _ string)          {}
func (noRecorder) Connection(error)              {}
func (noRecorder) WatchCPU(func() time.Duration) {}
