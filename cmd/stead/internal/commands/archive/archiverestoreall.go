package archive

import (
	"errors"
	"fmt"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/commands/jobs"
)

// restoreAll plans a job that restores keys, asks, and waits for it.
func (f *archiveRestoreFlags) restoreAll(s *connection.Session) error {
	prefix, err := cli.ParseKey(f.prefix, f.isHex)
	if err != nil {
		return err
	}
	asked := api.NewJob{Restore: &api.JobRestore{RestoreMoment: f.asked.RestoreMoment}, Prefix: api.EncodeKey(prefix)}
	if problem := asked.Validate(); problem != nil {
		return exit.AsUsage(problem)
	}
	ctx, line := s.Context(), s.Out.Progress()
	s.Command.SetContext(client.WithIfMatch(client.WithIdempotencyKey(ctx, ""), 0)) // they are for the job's creation
	plan, err := s.Client.PlanRestoreJob(s.Context(), asked, line.ShowKey)
	line.End()
	if err != nil {
		return err
	}
	if f.isDryRun || plan.Changed == 0 {
		return errors.Join(s.Out.Print(plan, func(t *output.Table) { drawJobPlan(t, plan) }), jobs.VerdictOfPlan(plan))
	}
	if err := confirmJobPlan(s, plan, f.yes); err != nil {
		return err
	}
	asked.Restore = &plan.Restore
	job, err := s.Client.CreateJob(ctx, asked)
	if err != nil {
		return err
	}
	s.Out.Say("job %d has started; to undo it when it has ended: stead archive restore --all --before %s", job.ID, job.ID.RequestID())
	if err = jobs.Await(s, job.ID); err == nil {
		s.Out.Say("if the restored keys had alarms at that moment, those are paused; to send them: stead alarms resume --all")
	}
	return err
}

func confirmJobPlan(s *connection.Session, plan api.JobPlan, yes bool) error {
	var t output.Table
	drawJobPlan(&t, plan)
	_ = t.Write(s.Out.Stderr()) // the question would fail in the same way
	question := fmt.Sprintf("Restore %s? All their later changes are undone.", output.Plural(int(plan.Changed), "key"))
	if plan.Reused > 0 {
		question += fmt.Sprintf(" This may give the data of a former owner to %s.", output.Plural(int(plan.Reused), "key"))
	}
	return cli.Confirm(s.Command, question, yes)
}

func drawJobPlan(t *output.Table, plan api.JobPlan) {
	add := func(name string, count int64, text string) {
		if count > 0 || name == "restores" {
			t.Add(name, output.Plural(int(count), "key")+text)
		}
	}
	t.Add("moment", output.DescribeMoment(plan.Restore.RestoreMoment))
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
		t.Add("note", "the cluster does not know when the request ran: what it wrote in a gap of the archive, or before its history, is not found")
	}
}
