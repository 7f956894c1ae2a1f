package programs

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/changes"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/commands/jobs"
	"github.com/stead-io/stead/cmd/stead/internal/keyclient"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
	"github.com/stead-io/stead/internal/slotclient"
)

const programsRollbackLong = `Return the keys of a program's newest release to the release that each ran before. The command shows a plan, and asks. Keys
with a fixed release stay. Repeating the command goes no further back: name an earlier release with --release.

Without --with-data, the older code gets the data as it is now. With it, the archive returns each key to just before its upgrade,
which undoes all its later writes. That runs as a job, so Ctrl-C leaves it running. It skips and names a key that changes while the
command asks. With --yes, it also undoes the writes and upgrades that follow the plan. --undo reverses a rollback, with or without data.

With --key, only that key leaves its release, even if that is its fixed release. A key without a fixed release gets the next deploy
as usual. For other rare cases, see "stead help rollbacks".`

// rollbackFlags are the flags of stead programs rollback.
type rollbackFlags struct {
	release                       int
	key                           string
	withData, undo, yes, isDryRun bool
}

func programsRollbackCommand(o *connection.Flags) *cobra.Command {
	f := &rollbackFlags{}
	command := &cobra.Command{
		Use: "rollback PROGRAM", Short: "Return keys to their former release, with or without their data", Long: programsRollbackLong, Args: cobra.ExactArgs(1),
		Example: "  stead programs rollback notes --with-data\n  stead programs rollback notes --undo\n  stead programs rollback notes --key acme", RunE: withRollout(o, f.run),
	}
	flags := command.Flags()
	flags.BoolVar(&f.withData, "with-data", false, "also return each key's data to just before its upgrade; needs the archive")
	flags.BoolVar(&f.undo, "undo", false, "undo the rollback")
	flags.IntVar(&f.release, "release", 0, "`number` of the release that keys leave; by default the newest, or that of --key")
	flags.StringVar(&f.key, "key", "", "roll back only this `key`")
	cli.OmitVariables(flags)
	flags.BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	flags.BoolVar(&f.isDryRun, "dry-run", false, "only show what would happen, and name up to 1,000 keys")
	return command
}

func (f *rollbackFlags) run(r *rollout, _ []string) error {
	if r.session.Command.Flags().Changed("key") {
		return f.runForKey(r)
	}
	release, err := r.release(f.release)
	asked := api.Rollback{Program: r.name, Release: release.Number}
	switch {
	case err != nil:
		return err
	case f.undo && !release.Status.IsRolledBack():
		return fmt.Errorf("release %d of %s is not rolled back", release.Number, r.name)
	case !f.undo && r.program.Before(release.Number).Number == 0:
		return fmt.Errorf("%s has no release before %d that all keys could get", r.name, release.Number)
	case !f.undo && f.release == 0 && r.program.Release(release.Number+1).Status == api.ReleaseStaged:
		return exit.WithAdvice(fmt.Errorf("the last deploy of %s has not finished, so no key has its release; nothing was rolled back", r.name),
			fmt.Sprintf("to roll back the deploy before it, add --release %d", release.Number))
	case f.undo && len(release.Jobs) > 0: // a rollback that an earlier release has stored may need an undo for each job
		for left := len(release.Jobs) + 1; err == nil && len(release.Jobs) > 0 && len(release.Jobs) < left; release = r.program.Release(release.Number) {
			left, err = len(release.Jobs), f.restore(r, asked)
		}
		return err
	case f.withData && !f.undo:
		return f.restore(r, asked)
	}
	return f.changeCode(r, release)
}

// ask shows a plan, and reports whether to carry it out.
func (f *rollbackFlags) ask(r *rollout, plan any, t output.Table, details api.RollbackDetails, question string) (goesOn bool, err error) {
	drawVariables(&t, details)
	if f.isDryRun {
		if err = r.session.Out.Print(plan, func(drawn *output.Table) { *drawn = t }); err == nil && !r.session.Out.JSON {
			writeDecisions(r.session.Out.Stdout(), details, api.RollbackKeysMax)
		}
		return false, err
	}
	_ = t.Write(r.session.Out.Stderr()) // the question would fail in the same way
	writeDecisions(r.session.Out.Stderr(), details, decisionsShown)
	err = cli.Confirm(r.session.Command, question, f.yes)
	return err == nil, err
}

// changeCode also works while slots cannot be counted: it may be urgent, and deletes nothing.
func (f *rollbackFlags) changeCode(r *rollout, release api.Release) error {
	var t output.Table
	census, err := r.nodes.Plan(r.session.Context(), releasecall.Plan{Program: r.name, Release: release.Number, Undo: f.undo})
	count, do, question := census.Counts.Of(r.name, release.Number), api.RevertRelease, "Run older code on the data as it is now?"
	if f.undo {
		do, question = api.ReinstateRelease, "Undo the rollback?"
		t.Add("reinstates", fmt.Sprintf("release %d of %s, as %s for %d%% of the keys", release.Number, r.name, release.Was, release.Share))
	} else {
		drawCodePlan(&t, r.program, release.Number, *count, census.Plan)
	}
	if t.Add("undoes", "no write"); err != nil {
		t.Add("note", err)
	}
	if goesOn, err := f.ask(r, codePlan{count, census.Plan}, t, census.Plan, question); !goesOn {
		return err
	}
	return r.apply(do, release)
}

// runForKey chooses the release and the kind of the rollback by the key's settings.
func (f *rollbackFlags) runForKey(r *rollout) error {
	if err := cli.CheckKeys(f.key); err != nil {
		return err
	}
	detail, err := r.session.Client.Key(r.session.Context(), []byte(f.key))
	if err != nil {
		return err
	} else if detail.Process == nil || detail.Process.Settings == nil || detail.Process.Settings.Program != r.name {
		return exit.WithAdvice(fmt.Errorf("key %q does not run %s", f.key, r.name), "see: stead keys show KEY")
	}
	s := detail.Process.Settings
	asked := api.Rollback{Program: r.name, Release: cmp.Or(f.release, s.Left, s.Pinned, s.Release, s.Next), Key: api.EncodeKey([]byte(f.key))}
	switch {
	case f.undo && (s.Left == 0 || asked.Release != s.Left):
		return exit.WithAdvice(fmt.Errorf("release %d of %s is not the last one that was rolled back for key %q alone", asked.Release, r.name, f.key), "see: stead keys show KEY")
	case !f.undo && asked.Release == s.Left && (s.LeftWithData || !f.withData):
		r.session.Out.Say("release %d is rolled back for the key already; name an earlier one with --release", s.Left)
		return nil
	case f.undo && s.LeftWithData || !f.undo && f.withData:
		return f.restore(r, asked)
	}
	return f.changeOwnCode(r, asked)
}

func (f *rollbackFlags) changeOwnCode(r *rollout, asked api.Rollback) error {
	plan := func() (api.RollbackDetails, error) {
		census, err := r.nodes.Plan(r.session.Context(), releasecall.Plan{Rollback: asked, Undo: f.undo})
		return census.Plan, cmp.Or(err, checkConcerned(asked, census.Plan))
	}
	details, err := plan()
	if err != nil {
		return err
	}
	var t output.Table
	t.Add("undoes", "no write")
	if goesOn, err := f.ask(r, codePlan{Details: details}, t, details, fmt.Sprintf("Run release %d on the data as it is now?", details.Keys[0].To)); !goesOn {
		return err
	}
	if now, err := plan(); err != nil || now.Keys[0] != details.Keys[0] {
		return cmp.Or(err, errors.New("the key has changed since the plan; nothing was rolled back"))
	}
	change := api.KeySettingsChange{Rollback: &api.KeyRollback{Release: asked.Release, Undo: f.undo}}
	request := slotclient.Request{Method: http.MethodPatch, Target: nodecall.KeySettingsPath, Body: change}
	return changes.ApplyToKeys(r.session, keyclient.Client{Nodes: r.nodes.Client}, request, []string{f.key})
}

// restore plans the job of a rollback with data, or the one that undoes it, asks, and waits for it.
func (f *rollbackFlags) restore(r *rollout, rollback api.Rollback) error {
	asked := api.NewJob{Restore: &api.JobRestore{Undo: f.undo, Rollback: &rollback}}
	plan, err := r.planJob(asked)
	if err = cmp.Or(err, checkConcerned(rollback, *plan.Details), checkUndoable(plan)); err != nil {
		return err
	}
	var t output.Table
	drawRollbackPlan(&t, plan, f.undo, f.yes)
	if !f.undo && r.program.Release(rollback.Release).Status.IsRolledBack() && plan.Changed+plan.Refused == 0 {
		r.session.Out.Say("the release is rolled back, and no key is left to restore")
		r.adviseKept(rollback.Release, *plan.Details)
		f.isDryRun = true
	}
	if goesOn, err := f.ask(r, plan, t, *plan.Details, fmt.Sprintf("Restore %s? All their later changes are undone.", output.Plural(int(plan.Changed), "key"))); !goesOn {
		if err == nil && plan.Refused > 0 {
			return jobs.VerdictOfPlan(plan)
		}
		return err
	}
	var skipped error
	if !f.yes {
		now, err := r.planJob(asked)
		if err != nil {
			return err
		}
		asked.Restore.Planned, skipped = plan.Restore.Planned, r.nameSkipped(*plan.Details, *now.Details)
	}
	return cmp.Or(f.carryOut(r, asked, *plan.Details), skipped)
}

func (r *rollout) planJob(asked api.NewJob) (api.JobPlan, error) {
	plan, err := r.session.Client.PlanRestoreJob(r.session.Context(), asked, r.line.ShowKey)
	r.line.End()
	plan.Details = cmp.Or(plan.Details, new(api.RollbackDetails)) // the response may have none
	return plan, err
}

func (f *rollbackFlags) carryOut(r *rollout, asked api.NewJob, planned api.RollbackDetails) error {
	rollback := asked.Restore.Rollback
	job, err := r.session.Client.CreateJob(r.session.Context(), asked)
	if err != nil {
		return err
	}
	r.session.Out.Say("job %d has started", job.ID)
	if err = jobs.Await(r.session, job.ID); err != nil && !asked.Restore.Planned.IsZero() {
		r.session.Out.Say("to plan again for the keys that are left, repeat the command; for keys that are written all the time, add --yes")
	}
	r.session.Out.Say("restored alarms whose time has passed may have been sent, so they are paused; to send them: stead alarms resume --all")
	if !f.undo {
		r.adviseKept(rollback.Release, planned)
	}
	if err = cmp.Or(err, r.awaitNodes()); err != nil || f.undo {
		return err
	}
	if rollback.Key != "" {
		r.session.Out.Say("to undo the rollback, repeat the command with --undo")
		return nil
	}
	return r.checkRolledBack(rollback.Release)
}

// checkRolledBack counts the keys again: a node that took over a slot may have upgraded one before it heard of the rollback.
func (r *rollout) checkRolledBack(release int) error {
	census, err := r.nodes.Census(r.session.Context())
	count := census.Counts.Of(r.name, release)
	if err == nil && count.Upgraded > 0 {
		err = fmt.Errorf("it has missed %s", output.Plural(count.Upgraded, "key"))
	}
	if err != nil {
		return exit.WithAdvice(fmt.Errorf("the rollback may not be complete: %w", err), "run the command again")
	}
	if count.Keys > 0 {
		r.session.Out.Say("release %d keeps %s with a pin, or without earlier data; the same command with --dry-run names them, and says what to do",
			release, output.Plural(count.Keys, "key"))
	}
	r.session.Out.Say("to undo the rollback: stead programs rollback %s --release %d --undo", r.name, release)
	return nil
}
