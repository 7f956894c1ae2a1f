// Package jobs has stead jobs. Commands that start a job use it to send a list of keys, and to wait for the job's end.
package jobs

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

const jobsLong = `List the jobs that "stead keys each" and "stead archive restore --all" have started, the newest first. The cluster
remembers the last 32.

  preparing  it gets its list of keys
  running    it sends requests, or restores keys
  paused     by an operator, after its first keys, or because too many keys have failed
  done       every key has succeeded
  failed     it has ended, and not every key has succeeded
  cancelled  by an operator

Only operators see requests, keys and responses.`

var jobColumns = []string{"ID", "STATUS", "SUCCEEDED", "FAILED", "REMAINING", "CREATED", "ACTOR", "REQUEST", "DETAIL"}

// Command returns stead jobs.
func Command() *cobra.Command {
	command := &cobra.Command{
		Use: "jobs", Short: "List, pause, resume and cancel jobs, which send a request to each key", Long: jobsLong, Args: cobra.NoArgs,
		Example: "  stead jobs\n  stead jobs show 3",
	}
	o := connection.AddFlags(command)
	o.List(command, jobColumns, listJobs)
	show := jobCommand(o, "show", "Show a job, and its failed keys with their responses", nil)
	o.List(o.ListsKeys(show), nil, withJobID(showJob))
	command.AddCommand(show,
		o.ListsKeys(jobCommand(o, "wait", "Wait until a job has ended, or has paused by itself; the exit code is that of keys each", Await)),
		jobCommand(o, "pause", "Pause a job, and wait for its requests in progress", stopJob((*client.Client).PauseJob)),
		jobCommand(o, "cancel", "End a job, and wait for its requests in progress", stopJob((*client.Client).CancelJob)),
		continueCommand(o, "resume", "Continue a paused job, or change the limits of a running one", (*client.Client).ResumeJob),
		continueCommand(o, "retry", "Send the request again to the failed keys of a job; a paused one then continues", (*client.Client).RetryJob),
	)
	return command
}

// jobCommand returns a command whose argument is a job.
func jobCommand(o *connection.Flags, name, short string, run func(*connection.Session, api.JobID) error) *cobra.Command {
	return &cobra.Command{
		Use: name + " ID", Short: short, Example: "  stead jobs " + name + " 3", Args: cobra.ExactArgs(1),
		ValidArgsFunction: o.Complete(1, jobWords), RunE: o.Run(withJobID(run)),
	}
}

func withJobID(run func(*connection.Session, api.JobID) error) func(*connection.Session, []string) error {
	return func(s *connection.Session, args []string) error {
		id, err := strconv.ParseUint(args[0], 10, 53)
		if err != nil {
			return exit.Usage("%q is not the number of a job", args[0])
		}
		return run(s, api.JobID(id))
	}
}

func jobWords(ctx context.Context, c *client.Client) (words []string) {
	list, _ := c.Jobs(ctx) // without a response there are no words
	for _, job := range list.Jobs {
		words = append(words, fmt.Sprintf("%d\t%s %s", job.ID, job.Status, jobRequestLine(job)))
	}
	return words
}

func listJobs(s *connection.Session, _ []string) error {
	list, err := s.Client.Jobs(s.Context())
	if err != nil {
		return err
	}
	if len(list.Jobs) == 0 && !s.Out.JSON {
		s.Out.Say("there are no jobs; stead keys each starts one")
		return nil
	}
	return Print(s.Out, list, list.Jobs...)
}

// Print prints a value as JSON, or jobs as a table.
func Print(out *output.Printer, value any, jobs ...api.Job) error {
	return out.Print(value, func(t *output.Table) {
		t.Header = jobColumns
		for _, job := range jobs {
			t.Add(job.ID, job.Status, job.Succeeded, job.Failed, job.Remaining, output.Time(job.Created), job.Actor, jobRequestLine(job), job.Detail)
		}
	})
}

func jobRequestLine(job api.Job) string {
	if job.Restore != nil {
		if rollback := job.Restore.Rollback; rollback != nil && job.Restore.Before == "" {
			return fmt.Sprintf("roll back release %d of %s", rollback.Release, rollback.Program)
		}
		return "restore to " + output.DescribeMoment(job.Restore.RestoreMoment)
	} else if job.Request == nil {
		return ""
	}
	return job.Request.Method + " " + job.Request.Path
}

func stopJob(stop func(*client.Client, context.Context, api.JobID) (api.Job, error)) func(*connection.Session, api.JobID) error {
	return func(s *connection.Session, id api.JobID) error {
		job, err := stop(s.Client, s.Context(), id)
		if err == nil {
			job, err = followJob(s, id, func(job api.Job) bool { return !job.Active || job.Status == api.JobRunning }, func(api.Job) {})
		}
		if err != nil {
			return err
		}
		s.Out.Tell("job %d is %s", id, job.Status)
		return Print(s.Out, job, job)
	}
}

func continueCommand(o *connection.Flags, name, short string, do func(*client.Client, context.Context, api.JobID, api.JobOptions) (api.Job, error)) *cobra.Command {
	var f OptionFlags
	command := jobCommand(o, name, short, func(s *connection.Session, id api.JobID) error {
		options, err := f.Options(s.Command.Flags())
		if err != nil {
			return err
		}
		job, err := do(s.Client, s.Context(), id, options)
		if err != nil {
			return err
		}
		s.Out.Say("job %d is %s; to wait for it: stead jobs wait %d", id, job.Status, id)
		return Print(s.Out, job, job)
	})
	f.Add(command.Flags(), 0)
	return command
}

// VerdictOfPlan returns an error if a plan cannot do what was asked, or may name a request or prefix that is misspelled.
func VerdictOfPlan(plan api.JobPlan) error {
	switch {
	case plan.Refused > 0:
		return exit.WithAdvice(fmt.Errorf("%s cannot be restored", output.Plural(int(plan.Refused), "key")), "see what the archive has: stead archive status")
	case plan.Changed == 0 && plan.Restore.Before != "":
		return exit.WithAdvice(
			errors.New("the archive has no change by this request that could be undone; nothing was restored"),
			"to undo an earlier job, find its number with stead jobs, and give --before job:NUMBER",
		)
	case plan.Changed+plan.Unchanged == 0 && plan.Erased > 0:
		return errors.New("all keys from that moment were erased since; nothing was restored")
	case plan.Changed+plan.Unchanged == 0:
		return errors.New("the archive has no key from that moment, or none with this prefix; nothing was restored")
	}
	return nil
}
