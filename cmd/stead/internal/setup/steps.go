package setup

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/stead-io/stead/cmd/stead/internal/setup/plan"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// followPlan stops at the first step that fails.
func (a *applier) followPlan(ctx context.Context, p plan.Plan) error {
	survey := sync.OnceValues(func() (string, error) { return a.listWorking(ctx, p.Survey) })
	advice := "the same command continues from here"
	if len(p.Untried) > 0 {
		advice = "new since the last apply that ended well: " + strings.Join(p.Untried, ", ") + "\n" + advice
	}
	for i, step := range p.Steps {
		a.say("[%d/%d] %s", i+1, len(p.Steps), step.Title)
		if err := a.follow(ctx, step, survey); err != nil {
			return fmt.Errorf("stopped at step %d (%s): %w\n%s", i+1, step.Title, err, advice)
		}
	}
	return nil
}

// listWorking returns the programs that nodes must try. A cluster that cannot tell may need this very apply.
func (a *applier) listWorking(ctx context.Context, survey plan.Step) (string, error) {
	a.say("  %s", survey.Title)
	working, err := a.runAll(ctx, survey, survey.Scripts)
	if exitCode(err) == 0 {
		return working, err
	}
	a.say("warning: the nodes cannot try their programs first, because the cluster serves no scratch key: %v", err)
	return "", a.Confirm("Go on without a trial?")
}

func (a *applier) follow(ctx context.Context, step plan.Step, survey func() (string, error)) error {
	if step.Deploy != nil {
		return a.Deploy(step.Deploy)
	}
	if _, err := a.runAll(ctx, step, step.Before); err != nil {
		return err
	}
	if step.NeedsSurvey {
		working, err := survey()
		if err != nil {
			return err
		}
		step.Input = []byte(working)
	}
	if _, err := a.runAll(ctx, step, step.Scripts); err != nil {
		return a.undo(ctx, step, err)
	}
	if _, err := a.runAll(ctx, step, step.After); err != nil || !step.Founds {
		return err
	}
	a.record.Founded = true
	return a.saveRecord(ctx)
}

// undo gives a process its former settings, if it had any. It returns the failure of the step, with what has become of the process.
func (a *applier) undo(ctx context.Context, step plan.Step, failure error) error {
	if len(step.Undo) == 0 || ctx.Err() != nil {
		return failure
	}
	a.say("  that has failed; putting the former settings back")
	var err error
	if exitCode(failure) == 0 { // no script has failed: a timeout or the network has ended the session
		a.sessions[step.Machine].close()
		machines := a.all()
		i := slices.IndexFunc(machines, func(m spec.Machine) bool { return m.Name == step.Machine })
		err = a.connect(ctx, a.withOwnLogin(machines[i]))
	}
	if err == nil {
		_, err = a.runAll(ctx, step, slices.Concat(step.Undo, step.After))
	}
	if err != nil {
		return fmt.Errorf("%w\nputting the former settings back has failed too: %w", failure, err)
	}
	return fmt.Errorf("%w\nthat process runs with its former settings again", failure)
}

// runAll runs some scripts of a step, and returns the output of the last.
func (a *applier) runAll(ctx context.Context, step plan.Step, scripts []string) (output string, err error) {
	for _, script := range scripts {
		output, err = a.run(ctx, step.Machine, script, step.Input)
		if err != nil {
			return "", err
		}
		if said := a.sessions[step.Machine].said; step.Warns && said != "" {
			a.say("%s", said)
		}
	}
	return output, nil
}
