package jobs

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

const (
	// jobPollInterval is the time between two looks at a job that a command waits for.
	jobPollInterval = 200 * time.Millisecond
	// failuresAtEnd is how many failed keys the table at a job's end has.
	failuresAtEnd = 20
)

// jobReport is a job with its failed keys.
type jobReport struct {
	api.Job
	Failures    []api.JobFailure `json:"failures"`
	Unavailable []api.Slot       `json:"unavailable,omitempty"` // slots whose failures are missing
}

func showJob(s *connection.Session, id api.JobID) error {
	job, err := s.Client.Job(s.Context(), id)
	if err != nil {
		return err
	}
	return printJob(s, job, math.MaxInt)
}

// printJob prints a job. Its table has at most limit failed keys.
func printJob(s *connection.Session, job api.Job, limit int) error {
	if s.Out.JSON || s.Out.OnlyKeys {
		limit = math.MaxInt
	}
	report, listErr := reportOf(s, job, limit)
	if api.CodeOf(listErr) == api.CodeForbidden && !s.Out.OnlyKeys {
		s.Out.Say("only operators see the failed keys")
		listErr = nil
	}
	err := s.Out.Print(report, func(t *output.Table) {
		describeJob(t, job)
		for _, failure := range report.Failures {
			t.Key(failure.Key)
		}
	})
	if err == nil && !s.Out.JSON && !s.Out.OnlyKeys && len(report.Failures) > 0 {
		t := output.Table{Header: []string{"FAILED KEY", "STATUS", "TIME", "RESPONSE"}}
		for _, failure := range report.Failures[:min(limit, len(report.Failures))] {
			t.Add(output.KeyArgument(failure.Key), strings.TrimPrefix(strconv.Itoa(failure.Status), "0"), output.Time(failure.Time), printableText(failure.Response))
		}
		fmt.Fprintln(s.Out.Stdout())
		err = t.Write(s.Out.Stdout())
	}
	if missing := report.Unavailable; len(missing) > 0 {
		listErr = fmt.Errorf("the list of failed keys is incomplete: %s could not be asked, such as slot %d", output.Plural(len(missing), "slot"), missing[0])
	}
	return errors.Join(err, listErr)
}

// printableText replaces what a terminal would not show as it is, also the characters that change the direction of text.
func printableText(text string) string {
	return strings.TrimSpace(strings.Map(func(r rune) rune {
		if !strconv.IsPrint(r) {
			return ' '
		}
		return r
	}, text))
}

func reportOf(s *connection.Session, job api.Job, limit int) (jobReport, error) {
	report := jobReport{Job: job, Failures: []api.JobFailure{}}
	for after, hasMore := "", job.Failed > 0; hasMore && len(report.Failures) < limit; {
		page, err := s.Client.JobFailures(s.Context(), job.ID, after)
		if err != nil {
			return report, err
		}
		report.Failures, report.Unavailable = append(report.Failures, page.Failures...), append(report.Unavailable, page.Unavailable...)
		after, hasMore = page.Next, page.Next != ""
	}
	return report, nil
}

func describeJob(t *output.Table, job api.Job) {
	add := func(name, value string) {
		if value != "" {
			t.Add(name, value)
		}
	}
	t.Add("job", job.ID)
	t.Add("status", job.Status)
	add("detail", job.Detail)
	add("request", jobRequestLine(job))
	add("prefix", output.PrintableKey(job.Prefix))
	t.Add("keys", countsOf(job))
	if job.Rate > 0 {
		t.Add("rate", fmt.Sprintf("%.4g/s", job.Rate))
	}
	if job.Restore == nil {
		t.Add("max failures", job.MaxFailures)
	}
	t.Add("created", output.Time(job.Created)+" by "+job.Actor)
	add("ended", output.Time(job.Ended))
	if !job.Covered.IsZero() {
		t.Add("covers", "every key created before "+output.Time(job.Covered))
	}
}

func countsOf(job api.Job) string {
	return fmt.Sprintf("%d succeeded, %d failed, %d remaining", job.Succeeded, job.Failed, job.Remaining)
}

// Await waits until a job has ended or has paused by itself, and prints it. It returns nil only if all keys so far have succeeded.
func Await(s *connection.Session, id api.JobID) error {
	line, began, doneBefore := s.Out.Progress(), time.Now(), -1
	job, err := followJob(s, id, func(job api.Job) bool {
		return !job.Active && (job.Status.HasEnded() || job.Status == api.JobPaused && job.PausedBy != api.JobPausedByOperator)
	}, func(job api.Job) {
		done, left := int(job.Succeeded+job.Failed), int(job.Remaining)
		if doneBefore < 0 {
			doneBefore = done
		}
		switch text := countsOf(job); {
		case job.Status != api.JobRunning:
			line.Draw(done, done+left, fmt.Sprintf("%s; the job is %s", text, job.Status))
		case job.Detail != "":
			line.Draw(done, max(1, done+left), text+"; it "+job.Detail)
		case done+left > 0:
			line.Draw(done, done+left, text+output.Remaining(time.Since(began), done-doneBefore, left))
		}
	})
	line.End()
	if err != nil {
		return err
	}
	return errors.Join(printJob(s, job, failuresAtEnd), verdictOf(s.Out, job))
}

// verdictOf returns the error for a job that has stopped, or says what has become of it.
func verdictOf(out *output.Printer, job api.Job) error {
	next := fmt.Sprintf("stead jobs show %[1]d lists the failed keys; stead jobs retry %[1]d tries them again", job.ID)
	switch {
	case job.Status == api.JobDone && job.Succeeded == 0:
		out.Say("job %d has found no keys, or only ones that were deleted meanwhile", job.ID)
		return nil
	case job.Status == api.JobDone:
		out.Say("job %d has succeeded for %s in %v", job.ID, output.Plural(int(job.Succeeded), "key"), job.Ended.Sub(job.Created).Round(time.Millisecond))
		return nil
	case job.PausedBy == api.JobPausedByFirst && job.Failed == 0:
		out.Say("job %[1]d is paused after its first keys; to run the other %[2]d: stead jobs resume %[1]d", job.ID, job.Remaining)
		return nil
	case job.Status == api.JobCancelled:
		return fmt.Errorf("job %d was cancelled: %s", job.ID, countsOf(job))
	case job.Status == api.JobPaused:
		next += fmt.Sprintf("; stead jobs resume %d continues without them", job.ID)
		return exit.WithAdvice(fmt.Errorf("job %d is paused: %s; %s", job.ID, job.Detail, countsOf(job)), next)
	case job.Failed == 0:
		return fmt.Errorf("job %d has failed: %s", job.ID, job.Detail)
	default:
		return exit.WithAdvice(fmt.Errorf("job %d has failed for %s", job.ID, output.Plural(int(job.Failed), "key")), next)
	}
}

// followJob looks at a job until it has reached a status.
func followJob(s *connection.Session, id api.JobID, hasReached func(api.Job) bool, show func(api.Job)) (api.Job, error) {
	ctx := s.Context()
	for {
		job, err := connection.Persistently(ctx, func(ctx context.Context) (api.Job, error) { return s.Client.Job(ctx, id) })
		switch {
		case err == nil && hasReached(job), api.CodeOf(err) == api.CodeJobUnknown:
			return job, err
		case err == nil:
			show(job)
		case ctx.Err() != nil:
			err = errors.New("interrupted")
		}
		if err != nil { // not wrapped: this advice replaces that for an unreachable control plane
			return job, exit.WithAdvice(
				fmt.Errorf("no longer waiting for job %d, which the cluster continues: %v", id, err),
				fmt.Sprintf("stead jobs wait %[1]d; to end it: stead jobs cancel %[1]d", id),
			)
		}
		select {
		case <-ctx.Done():
		case <-time.After(jobPollInterval):
		}
	}
}
