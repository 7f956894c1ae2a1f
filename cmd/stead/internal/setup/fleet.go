package setup

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/stead-io/stead/cmd/stead/internal/setup/plan"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// fleet has a session on each machine, and runs scripts in them.
type fleet struct {
	options  *Options
	sessions map[string]*session // by machine
}

// open logs in to a machine. A session that it had must be closed.
func (f *fleet) open(ctx context.Context, m spec.Machine) error {
	s, err := openSession(ctx, m, f.options.Person, min(lockWaitMax, f.options.Timeout/2))
	if err != nil {
		return err
	}
	f.sessions[m.Name] = s
	_, err = f.run(ctx, m.Name, "", nil)
	return err
}

// drop ends the session on a machine, and forgets it.
func (f *fleet) drop(machine string) {
	f.sessions[machine].close()
	delete(f.sessions, machine)
}

func (f *fleet) close() {
	for _, s := range f.sessions {
		s.close()
	}
}

// run runs a script on a machine until it no longer asks to be repeated.
func (f *fleet) run(ctx context.Context, machine, script string, input []byte) (string, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, f.options.Timeout, fmt.Errorf("not done within --timeout %v", f.options.Timeout))
	defer cancel()
	reason, reported := "", time.Now()
	for {
		output, err := f.sessions[machine].run(ctx, script, input)
		if err != nil && ctx.Err() != nil && reason != "" {
			return output, fmt.Errorf("%w: %s", err, reason)
		}
		if exitCode(err) != plan.ExitAgain {
			return output, err
		}
		if reason = gist(err); time.Since(reported) > reportInterval {
			f.options.say("  waiting: %s", reason)
			reported = time.Now()
		}
		time.Sleep(retryInterval)
	}
}

// runAll runs some scripts of a step, and returns the output of the last.
func (f *fleet) runAll(ctx context.Context, step plan.Step, scripts []string) (output string, err error) {
	for _, script := range scripts {
		output, err = f.run(ctx, step.Machine, script, step.Input)
		if err != nil {
			return "", err
		}
		if step.Warns {
			f.repeat(step.Service, f.sessions[step.Machine].said)
		}
	}
	return output, nil
}

// repeat passes on what a script has said. Each line names the service, so the line in which a command names it is left out.
func (f *fleet) repeat(service, said string) {
	for line := range strings.Lines(said) {
		if !strings.HasPrefix(line, "using the service ") {
			f.options.say("%s", plan.About(service, strings.TrimSuffix(line, "\n")))
		}
	}
}
