package setup

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/cmd/stead/internal/setup/plan"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// followPlan stops at the first step that fails.
func (a *applier) followPlan(ctx context.Context, p plan.Plan) error {
	surveyed := map[*plan.Step]string{}
	advice := "the same command continues from here"
	if len(p.Untried) > 0 {
		advice = "new since the last apply that ended well: " + strings.Join(p.Untried, ", ") + "\n" + advice
	}
	for i, step := range p.Steps {
		a.options.say("[%d/%d] %s", i+1, len(p.Steps), step.Title)
		if err := a.follow(ctx, step, surveyed); err != nil {
			return fmt.Errorf("stopped at step %d (%s): %w\n%s", i+1, step.Title, err, advice)
		}
	}
	return nil
}

// listWorking returns the programs that nodes must try. A cluster that cannot tell may need this very apply.
func (a *applier) listWorking(ctx context.Context, survey plan.Step) (string, error) {
	a.options.say("  %s", survey.Title)
	working, err := a.fleet.runAll(ctx, survey, survey.Scripts)
	if exitCode(err) == 0 {
		return working, err
	}
	a.options.say("warning: the nodes cannot try their programs first, because the cluster serves no scratch key: %v", err)
	return "", a.options.Confirm("Go on without a trial?")
}

// follow runs a step. surveyed has the output of each survey that has run.
func (a *applier) follow(ctx context.Context, step plan.Step, surveyed map[*plan.Step]string) error {
	if step.Deploy != nil {
		return a.options.Deploy(step.Deploy)
	}
	if _, err := a.fleet.runAll(ctx, step, step.Before); err != nil {
		return err
	}
	if err := a.drain(ctx, step); err != nil {
		return err
	}
	if step.Survey != nil {
		if _, hasRun := surveyed[step.Survey]; !hasRun {
			working, err := a.listWorking(ctx, *step.Survey)
			if err != nil {
				return err
			}
			surveyed[step.Survey] = working
		}
		step.Input = []byte(surveyed[step.Survey])
	}
	if _, err := a.fleet.runAll(ctx, step, step.Scripts); err != nil {
		return a.undo(ctx, step, err)
	}
	if _, err := a.fleet.runAll(ctx, step, step.After); err != nil || !step.Founds {
		return err
	}
	a.dir.record.Founded = true
	return a.saveRecord(ctx)
}

// drain waits for the rooms of a node to end. The drain lasts only while its script is repeated, or the node restarts, so there is nothing
// to undo.
func (a *applier) drain(ctx context.Context, step plan.Step) error {
	if step.Drain == "" {
		return nil
	}
	var reported time.Time
	for end := time.Now().Add(a.options.DrainTimeout); ; time.Sleep(drainInterval) {
		left, err := a.fleet.run(ctx, step.Machine, step.Drain, nil)
		switch said := a.fleet.sessions[step.Machine].said; {
		case err != nil, left == "" && said == "":
			return err
		case left == "":
			a.options.say("  %s", said)
			return nil
		case time.Now().After(end):
			a.options.say("  %s after --drain-timeout %v; the restart ends their rooms", left, a.options.DrainTimeout)
			return nil
		case time.Since(reported) > reportInterval:
			a.options.say("  waiting at most %v for rooms to end: %s", time.Until(end).Round(time.Second), left)
			reported = time.Now()
		}
	}
}

// undo gives a process its former settings, if it had any. It returns the failure of the step, with what has become of the process.
func (a *applier) undo(ctx context.Context, step plan.Step, failure error) error {
	if len(step.Undo) == 0 || ctx.Err() != nil {
		return failure
	}
	a.options.say("  that has failed; putting the former settings back")
	var err error
	if exitCode(failure) == 0 { // no script has failed: a timeout or the network has ended the session
		a.fleet.sessions[step.Machine].close()
		machines := a.surveyor.all()
		i := slices.IndexFunc(machines, func(m spec.Machine) bool { return m.Name == step.Machine })
		err = a.surveyor.connect(ctx, a.dir.withOwnLogin(machines[i]))
	}
	if err == nil {
		_, err = a.fleet.runAll(ctx, step, slices.Concat(step.Undo, step.After))
	}
	if err != nil {
		return fmt.Errorf("%w\nputting the former settings back has failed too: %w", failure, err)
	}
	return fmt.Errorf("%w\nthat process runs with its former settings again", failure)
}
