package main

import (
	"errors"
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
)

// restoreAll plans a job that restores keys, asks, and waits for it.
func (f *archiveRestoreFlags) restoreAll(s *clientCommand) error {
	prefix, err := parseKey(f.prefix, f.isHex)
	if err != nil {
		return err
	}
	asked := api.NewJob{Restore: &api.JobRestore{RestoreMoment: f.asked.RestoreMoment}, Prefix: api.EncodeKey(prefix)}
	if problem := asked.Validate(); problem != nil {
		return usageError{problem}
	}
	ctx, line := s.Context(), s.out.progress()
	s.command.SetContext(client.WithIfMatch(client.WithIdempotencyKey(ctx, ""), 0)) // they are for the job's creation
	plan, err := s.Client.PlanRestoreJob(s.Context(), asked, line.showKey)
	if line.end(); err != nil {
		return err
	}
	if f.isDryRun || plan.Changed == 0 {
		return errors.Join(s.out.print(plan, func(t *table) { drawJobPlan(t, plan) }), verdictOfPlan(plan))
	}
	if err := confirmJobPlan(s, plan, f.yes); err != nil {
		return err
	}
	asked.Restore = &plan.Restore
	job, err := s.Client.CreateJob(ctx, asked)
	if err != nil {
		return err
	}
	s.out.say("job %d has started; to undo it when it has ended: stead archive restore --all --before %s", job.ID, job.ID.RequestID())
	if err = awaitJob(s, job.ID); err == nil {
		s.out.say("if the restored keys had alarms at that moment, those are paused; to send them: stead alarms resume --all")
	}
	return err
}

func confirmJobPlan(s *clientCommand, plan api.JobPlan, yes bool) error {
	var t table
	drawJobPlan(&t, plan)
	_ = t.write(s.out.stderr()) // the question would fail in the same way
	question := fmt.Sprintf("Restore %s? All their later changes are undone.", plural(int(plan.Changed), "key"))
	if plan.Reused > 0 {
		question += fmt.Sprintf(" This may give the data of a former owner to %s.", plural(int(plan.Reused), "key"))
	}
	return confirm(s.command, question, yes)
}

func drawJobPlan(t *table, plan api.JobPlan) {
	add := func(name string, count int64, text string) {
		if count > 0 || name == "restores" {
			t.add(name, plural(int(count), "key")+text)
		}
	}
	t.add("moment", describeMoment(plan.Restore.RestoreMoment))
	changed, unchanged := " with changes since then", " without a change since then"
	if plan.Restore.Before != "" {
		changed, unchanged = " that the request has written", " that the request has not written"
	}
	add("restores", plan.Changed, changed)
	add("brings back", plan.Deleted, " of these, deleted since")
	add("REPLACES", plan.Reused, " of these, which were deleted since and exist again, perhaps for another owner")
	add("DELETES", plan.Removed, " of these, which had no state then")
	add("leaves", plan.Unchanged, unchanged)
	add("leaves", plan.Later, " made later")
	add("leaves", plan.Erased, " erased since")
	add("CANNOT RESTORE", plan.Refused, ": "+plan.Refusal)
	if plan.Restore.Before != "" && plan.Restore.Began.IsZero() {
		t.add("note", "the cluster does not know when the request ran: what it wrote in a gap of the archive, or before its history, is not found")
	}
}

// verdictOfPlan returns an error if a plan cannot do what was asked, or may name a request or prefix that is misspelled.
func verdictOfPlan(plan api.JobPlan) error {
	switch {
	case plan.Refused > 0:
		return advisedError{fmt.Errorf("%s cannot be restored", plural(int(plan.Refused), "key")), "see what the archive has: stead archive status"}
	case plan.Changed == 0 && plan.Restore.Before != "":
		return advisedError{
			errors.New("the archive has no change by this request that could be undone; nothing was restored"),
			"to undo an earlier job, find its number with stead jobs, and give --before job:NUMBER",
		}
	case plan.Changed+plan.Unchanged == 0 && plan.Erased > 0:
		return errors.New("all keys from that moment were erased since; nothing was restored")
	case plan.Changed+plan.Unchanged == 0:
		return errors.New("the archive has no key from that moment, or none with this prefix; nothing was restored")
	}
	return nil
}
