package guard

import (
	"context"
	"errors"
	"net/http"
	"strconv"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall/jobcall"
	"github.com/stead-io/stead/nodesvc/internal/alarms"
	"github.com/stead-io/stead/nodesvc/internal/keys/jobrunner"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
)

// IsAlarmOrJob reports whether a request is that of an alarm or a job. The handler of [AlarmSender.Handle] gets both, and no client waits
// for their responses.
func IsAlarmOrJob(r *http.Request) bool {
	return r.Header[api.HeaderAlarm] != nil || r.Header[api.HeaderJob] != nil
}

// SendForJob passes a job's request to the service, as send does for an alarm.
func (s *AlarmSender) SendForJob(ctx context.Context, slots nodeslots.Engine, job jobcall.Job, slot api.Slot, key []byte) jobrunner.Outcome {
	alarm, problem := jobcall.RequestFor(s.Slots.View().Settings, job.Request, key)
	if problem == nil {
		problem = s.Restrictions.CheckSuspended(key)
	}
	if problem != nil {
		return jobrunner.Outcome{Is: jobrunner.Failed, Response: "not sent: " + problem.Error()}
	}
	w, c, err := s.deliver(ctx, slot, key, alarm, http.Header{api.HeaderJob: {strconv.FormatUint(uint64(job.ID), 10)}})
	switch {
	case errors.Is(err, alarms.ErrNotSent):
		return jobrunner.Outcome{Is: jobrunner.Refused, Code: api.CodeServiceUnhealthy}
	case err != nil:
		return jobrunner.Outcome{Is: jobrunner.Broken, Code: api.CodeOwnerFailed, Response: err.Error()}
	}
	refusal := w.problem()
	return jobrunner.Outcome{Is: c.verdict(w.status, refusal, slots), Code: refusal.Code, Status: w.status, Response: string(w.body)}
}

// verdict says what the response to a job's request means. What the service has written itself is never a refusal of the node.
func (c *Request) verdict(status int, problem api.Problem, slots nodeslots.Engine) jobrunner.Verdict {
	switch code := problem.Code; {
	case status/100 == 2:
		return jobrunner.Succeeded
	case !c.refused.Load() || code == api.CodeKeySuspended:
		return jobrunner.Failed
	case code == api.CodeWriteUndone && slots.MaySendAlarms(c.Route.Slot): // perhaps because of how the service writes this key
		return jobrunner.Broken
	case c.isOwnRefusal(problem, slots) || code == api.CodeOverloaded || status == http.StatusTooManyRequests:
		return jobrunner.Refused
	case problem.Retryable() || code == api.CodeOwnerFailed || code == api.CodeOutcomeUnknown:
		return jobrunner.Broken
	default:
		return jobrunner.Failed
	}
}
