package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
)

const programsRollbackLong = `Return the keys of a program's newest release to the release that each ran before. The command shows a plan, and asks. Keys
with a fixed release stay. Repeating the command goes no further back: name an earlier release with --release.

Without --with-data, the older code gets the data as it is now. With it, the archive returns each key to just before its upgrade,
which undoes all its later writes. That runs as a job, so Ctrl-C leaves it running. --undo undoes either kind.`

// rollbackFlags are the flags of stead programs rollback.
type rollbackFlags struct {
	release                       int
	withData, undo, yes, isDryRun bool
}

func programsRollbackCommand(o *clientFlags) *cobra.Command {
	f := &rollbackFlags{}
	command := &cobra.Command{
		Use: "rollback PROGRAM", Short: "Return keys to their former release, with or without their data", Long: programsRollbackLong, Args: cobra.ExactArgs(1),
		Example: "  stead programs rollback notes --with-data\n  stead programs rollback notes --undo", RunE: o.withRollout(f.run),
	}
	flags := command.Flags()
	flags.BoolVar(&f.withData, "with-data", false, "also return each key's data to just before its upgrade; needs the archive")
	flags.BoolVar(&f.undo, "undo", false, "undo the rollback")
	flags.IntVar(&f.release, "release", 0, "`number` of the release that keys leave; by default the newest")
	omitVariables(flags)
	flags.BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	flags.BoolVar(&f.isDryRun, "dry-run", false, "only show what would happen")
	return command
}

func (f *rollbackFlags) run(r *rollout, _ []string) error {
	release, err := r.release(f.release)
	switch {
	case err != nil:
		return err
	case f.undo && !release.Status.IsRolledBack():
		return fmt.Errorf("release %d of %s is not rolled back", release.Number, r.name)
	case !f.undo && r.program.Before(release.Number).Number == 0:
		return fmt.Errorf("%s has no release before %d that all keys could get", r.name, release.Number)
	case !f.undo && f.release == 0 && r.program.Release(release.Number+1).Status == api.ReleaseStaged:
		return advisedError{fmt.Errorf("the last deploy of %s has not finished, so no key has its release; nothing was rolled back", r.name),
			fmt.Sprintf("to roll back the deploy before it, add --release %d", release.Number)}
	case f.undo && len(release.Jobs) > 0:
		for i := 0; i < len(release.Jobs) && err == nil && (i == 0 || !f.isDryRun); i++ {
			err = f.restore(r, release)
		}
		return err
	case f.withData && !f.undo:
		return f.restore(r, release)
	}
	return f.changeCode(r, release)
}

// ask shows a plan, and reports whether to carry it out.
func (f *rollbackFlags) ask(r *rollout, plan any, t table, question string) (goesOn bool, err error) {
	if f.isDryRun {
		return false, r.print(plan, func(drawn *table) { *drawn = t })
	}
	_ = t.write(r.command.ErrOrStderr()) // the question would fail in the same way
	err = confirm(r.command, question, f.yes)
	return err == nil, err
}

// changeCode also works while slots cannot be counted: it may be urgent, and deletes nothing.
func (f *rollbackFlags) changeCode(r *rollout, release api.Release) error {
	var t table
	census, err := r.nodes.Census(r.command.Context())
	count, do, question := census.Counts.Of(r.name, release.Number), api.RevertRelease, "Run older code on the data as it is now?"
	if f.undo {
		do, question = api.ReinstateRelease, "Undo the rollback?"
		t.add("reinstates", fmt.Sprintf("release %d of %s, as %s for %d%% of the keys", release.Number, r.name, release.Was, release.Share))
	} else {
		t.add("rolls back", fmt.Sprintf("release %d of %s", release.Number, r.name))
		t.add("returns", plural(count.Keys-count.Pinned, "key")+" to older code")
		addKeys(&t, "leaves", int64(count.Pinned), " with a pin")
	}
	if t.add("undoes", "no write"); err != nil {
		t.add("note", err)
	}
	if goesOn, err := f.ask(r, count, t, question); !goesOn {
		return err
	}
	return r.apply(do, release)
}

// restore plans the job of a rollback with data, or the one that undoes it, asks, and waits for it.
func (f *rollbackFlags) restore(r *rollout, release api.Release) error {
	asked := api.NewJob{Restore: &api.JobRestore{RestoreMoment: api.RestoreMoment{Undo: f.undo}, Rollback: &api.Rollback{Program: r.name, Release: release.Number}}}
	plan, err := r.PlanRestoreJob(r.command.Context(), asked, r.line.showKey)
	if r.line.end(); err != nil {
		return err
	}
	var t table
	if f.undo {
		drawJobPlan(&t, plan)
	} else {
		drawRollbackPlan(&t, plan)
	}
	if !f.undo && release.Status.IsRolledBack() && plan.Changed+plan.Refused == 0 {
		r.say("the release is rolled back, and no key is left to restore")
		f.isDryRun = true
	}
	if goesOn, err := f.ask(r, plan, t, fmt.Sprintf("Restore %s? All their later changes are undone.", plural(int(plan.Changed), "key"))); !goesOn {
		if err == nil && plan.Refused > 0 {
			return verdictOfPlan(plan)
		}
		return err
	}
	job, err := r.CreateJob(r.command.Context(), asked)
	if err != nil {
		return err
	}
	r.say("job %d has started", job.ID)
	if err = r.awaitJob(job.ID); err == nil {
		err = r.awaitNodes()
	}
	if err != nil || f.undo {
		return err
	}
	return r.checkRolledBack(release.Number)
}

func drawRollbackPlan(t *table, plan api.JobPlan) {
	t.add("rolls back", fmt.Sprintf("release %d of %s", plan.Restore.Rollback.Release, plan.Restore.Rollback.Program))
	t.add("restores", plural(int(plan.Changed), "key")+" to just before the upgrade, and those that are upgraded from now on")
	t.add("undoes", plural(int(plan.Undone), "later write")+", and all that follow until a key is restored")
	addKeys(t, "leaves", plan.Unchanged, " on other releases")
	addKeys(t, "leaves", plan.Pinned, " with a pin")
	addKeys(t, "leaves", plan.Later, " without data from before the release")
	addKeys(t, "CANNOT RESTORE", plan.Refused, ": "+plan.Refusal)
}

func addKeys(t *table, name string, count int64, text string) {
	if count > 0 {
		t.add(name, plural(int(count), "key")+text)
	}
}

// checkRolledBack counts the keys again: a node that took over a slot may have upgraded one before it heard of the rollback.
func (r *rollout) checkRolledBack(release int) error {
	census, err := r.nodes.Census(r.command.Context())
	count := census.Counts.Of(r.name, release)
	if err == nil && count.Upgraded > 0 {
		err = fmt.Errorf("it has missed %s", plural(count.Upgraded, "key"))
	}
	if err != nil {
		return advisedError{fmt.Errorf("the rollback may not be complete: %w", err), "run the command again"}
	}
	if count.Keys > 0 {
		r.say("release %d keeps %s with a pin, or without earlier data", release, plural(count.Keys, "key"))
	}
	r.say("to undo the rollback: stead programs rollback %s --release %d --undo", r.name, release)
	return nil
}
