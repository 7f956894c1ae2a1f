package forward

import (
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/node/guard"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
	"github.com/stead-io/stead/nodesvc/internal/supervision/suspects"
)

// The request of a client or an alarm is tracked from just before it is sent until the service's response has arrived. It is not tracked
// while the gate waits for keepers or replicas, because it cannot harm the service then.

// beginCall counts the request as in progress. The request of a suspect waits for its turn. Errors are of type *api.Problem.
func (x *exchange) beginCall() error {
	if x.writer == nil || x.forwarder.Tracker == nil {
		return nil
	}
	key := nodesvc.KeyOf(x.incoming.Context())
	if key == nil {
		return nil
	}
	if err := x.forwarder.Tracker.Begin(x.incoming.Context(), &x.call, key); err != nil || !guard.IsAlarmOrJob(x.incoming) {
		return err
	}
	if err := guard.BeginAlarm(x.incoming); err != nil {
		return api.NewProblem(api.CodeNotFound, "the alarm is not sent: %v", err)
	}
	return nil
}

// endCall does nothing if the request is not tracked, or has ended.
func (x *exchange) endCall(outcome suspects.Outcome) {
	if x.forwarder.Tracker != nil {
		x.forwarder.Tracker.End(&x.call, outcome)
	}
}

// endFailedCall ends the call of a request that has no response.
func (x *exchange) endFailedCall(problem *api.Problem) {
	switch problem.Code {
	case api.CodeOwnerFailed:
		x.endCall(suspects.Broken)
	case api.CodeOwnerTimeout:
		x.endCall(suspects.Abandoned)
	default:
		x.endCall(suspects.NotSent)
	}
}

// endStreamCall ends the call at the head of an event stream, which lasts although the service does no work for it.
func (x *exchange) endStreamCall(header http.Header) {
	if gate.IsEventStream(header) {
		x.endCall(suspects.Answered)
	}
}

// endRelayedCall ends the call after the body of its response. err is that of relaying it.
func (x *exchange) endRelayedCall(response upstream.Response, err error) {
	switch {
	case err != nil && x.cutOff && x.incoming.Context().Err() == nil:
		x.endCall(suspects.Broken)
	case response.Head().Status >= http.StatusInternalServerError:
		x.endCall(suspects.ServerError)
	default:
		x.endCall(suspects.Answered)
	}
}
