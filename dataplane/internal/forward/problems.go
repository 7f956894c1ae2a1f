package forward

import (
	"time"

	"github.com/stead-io/stead/api"
)

// upstreamRetryAfter is the Retry-After of responses about a node that may have run the request. Whether to send it again
// is for the client to decide.
const upstreamRetryAfter = time.Second

// askDoctor is the advice of problems whose cause a proxy cannot know.
const askDoctor = "if this lasts, stead doctor says why"

func noRing() *api.Problem {
	return api.NewProblem(api.CodeNoRing, "this proxy has no ring yet")
}

func noHosts() *api.Problem {
	return api.NewProblem(api.CodeNoRing, "this proxy has no table of hosts yet")
}

func (d *destination) ownerDown() *api.Problem {
	return api.NewProblem(api.CodeOwnerDown, "node %s is %s in ring %s and could not be reached", d.node.ID, d.node.Status, d.ring.Version()).
		WithNext(askDoctor)
}

func (r *route) slotMoving(reason string) *api.Problem {
	return api.NewProblem(api.CodeSlotMoving, "slot %d is moving to another node: %s", r.headers.Slot, reason)
}

// upstreamError is a problem with a node that may have run the request.
func upstreamError(code api.Code, format string, args ...any) *api.Problem {
	problem := api.NewProblem(code, format, args...)
	problem.RetryAfter = upstreamRetryAfter
	return problem
}

// respondWithProblem responds with a problem of the proxy instead of a node's response.
func (w *responseWriter) respondWithProblem(problem *api.Problem) {
	if mediaType := w.client.callType(); mediaType != nil {
		w.writeCallStatus(problem, mediaType)
	} else if page := w.choosePage(problem.Status, problem.Refusal()); page != "" {
		w.problem = string(problem.Code)
		w.writeOwn(problem.Status, pageType, problem.RetryAfter, []byte(page))
	} else {
		w.writeProblem(problem)
	}
	w.handler.metrics.countProblem(problem.Code)
}
