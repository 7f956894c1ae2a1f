package main

import (
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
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

func jobsCommand() *cobra.Command {
	command := &cobra.Command{
		Use: "jobs", Short: "List, pause, resume and cancel jobs, which send a request to each key", Long: jobsLong, Args: cobra.NoArgs,
		Example: "  stead jobs\n  stead jobs show 3",
	}
	o := newOperator(command)
	o.list(command, jobColumns, listJobs)
	show := jobCommand(o, "show", "Show a job, and its failed keys with their responses", nil)
	o.list(o.listsKeys(show), nil, withJobID(showJob))
	command.AddCommand(show,
		o.listsKeys(jobCommand(o, "wait", "Wait until a job has ended, or has paused by itself; the exit code is that of keys each", awaitJob)),
		jobCommand(o, "pause", "Pause a job, and wait for its requests in progress", stopJob((*client.Client).PauseJob)),
		jobCommand(o, "cancel", "End a job, and wait for its requests in progress", stopJob((*client.Client).CancelJob)),
		continueCommand(o, "resume", "Continue a paused job, or change the limits of a running one", (*client.Client).ResumeJob),
		continueCommand(o, "retry", "Send the request again to the failed keys of a job; a paused one then continues", (*client.Client).RetryJob),
	)
	return command
}

// jobCommand returns a command whose argument is a job.
func jobCommand(o *clientFlags, name, short string, run func(*clientCommand, api.JobID) error) *cobra.Command {
	return &cobra.Command{
		Use: name + " ID", Short: short, Example: "  stead jobs " + name + " 3", Args: cobra.ExactArgs(1),
		ValidArgsFunction: o.complete(1, jobWords), RunE: o.run(withJobID(run)),
	}
}

func withJobID(run func(*clientCommand, api.JobID) error) func(*clientCommand, []string) error {
	return func(s *clientCommand, args []string) error {
		id, err := strconv.ParseUint(args[0], 10, 53)
		if err != nil {
			return usage("%q is not the number of a job", args[0])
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

func listJobs(s *clientCommand, _ []string) error {
	list, err := s.Client.Jobs(s.Context())
	if err != nil {
		return err
	}
	if len(list.Jobs) == 0 && !s.out.json {
		s.out.say("there are no jobs; stead keys each starts one")
		return nil
	}
	return printJobs(s.out, list, list.Jobs...)
}

// printJobs prints a value as JSON, or jobs as a table.
func printJobs(out *printer, value any, jobs ...api.Job) error {
	return out.print(value, func(t *table) {
		t.header = jobColumns
		for _, job := range jobs {
			t.add(job.ID, job.Status, job.Succeeded, job.Failed, job.Remaining, formatTime(job.Created), job.Actor, jobRequestLine(job), job.Detail)
		}
	})
}

func jobRequestLine(job api.Job) string {
	if job.Restore != nil {
		if rollback := job.Restore.Rollback; rollback != nil && job.Restore.Before == "" {
			return fmt.Sprintf("roll back release %d of %s", rollback.Release, rollback.Program)
		}
		return "restore to " + describeMoment(job.Restore.RestoreMoment)
	} else if job.Request == nil {
		return ""
	}
	return job.Request.Method + " " + job.Request.Path
}

func stopJob(stop func(*client.Client, context.Context, api.JobID) (api.Job, error)) func(*clientCommand, api.JobID) error {
	return func(s *clientCommand, id api.JobID) error {
		job, err := stop(s.Client, s.Context(), id)
		if err == nil {
			job, err = followJob(s, id, func(job api.Job) bool { return !job.Active || job.Status == api.JobRunning }, func(api.Job) {})
		}
		if err != nil {
			return err
		}
		s.out.tell("job %d is %s", id, job.Status)
		return printJobs(s.out, job, job)
	}
}

func continueCommand(o *clientFlags, name, short string, do func(*client.Client, context.Context, api.JobID, api.JobOptions) (api.Job, error)) *cobra.Command {
	var f jobOptionFlags
	command := jobCommand(o, name, short, func(s *clientCommand, id api.JobID) error {
		options, err := f.options(s.command.Flags())
		if err != nil {
			return err
		}
		job, err := do(s.Client, s.Context(), id, options)
		if err != nil {
			return err
		}
		s.out.say("job %d is %s; to wait for it: stead jobs wait %d", id, job.Status, id)
		return printJobs(s.out, job, job)
	})
	f.add(command.Flags(), 0)
	return command
}
