package nodesvc

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/keys/limits"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// requestContext is what the node knows about a guarded request.
type requestContext struct {
	responder *responder
	route     Route // Key is nil if the request has none
	local     bool  // reads need no confirmation by the replicas
	isJob     bool  // a job has sent it
	mayBorrow bool  // see withReserve

	writer epochWriter // of the response
	epoch  [1]string   // value of its epoch header

	appended    atomic.Bool                            // a record of the request may have been appended to a log
	refused     atomic.Bool                            // the response is one of WriteError or SendAgain
	misdirected atomic.Pointer[replication.SlotStatus] // the status that WriteError sent with a 421

	// These are for the archive, see origins.go.
	id                     string // empty: it has none
	hasResponded, hasEnded atomic.Bool
	shared                 atomic.Pointer[writer]      // see Node.ShareWrites
	listedIn               atomic.Pointer[originShard] // where it may be the last one that has updated its key
}

type requestContextKey struct{}

// formerContext returns the requestContext of an earlier request to be used again, or nil. Only stead-mux keeps one, for handlers
// that keep nothing of a request.
func formerContext(r *http.Request) *requestContext {
	holder, ok := r.Context().(interface{ Former() any })
	if !ok {
		return nil
	}
	former, _ := holder.Former().(*requestContext)
	return former
}

// newContext returns what the node knows about a request, in former if that is not nil.
func (s *responder) newContext(r *http.Request, route Route, former *requestContext) *requestContext {
	if former == nil {
		former = new(requestContext)
	}
	*former = requestContext{responder: s, route: route, local: r.Header.Get(api.HeaderRead) == api.ReadLocal}
	former.mayBorrow = limits.ReadsOrDeletes(r)
	if ids := r.Header[headerRequestID]; len(ids) > 0 && len(ids[0]) <= replication.RequestLengthMax {
		former.id = idOfClient(ids[0])
	}
	return former
}

// serve calls next with c in the request's context.
func (c *requestContext) serve(next http.Handler, w http.ResponseWriter, r *http.Request) {
	if holder, ok := r.Context().(interface{ Attach(key, value any) bool }); !ok || !holder.Attach(requestContextKey{}, c) {
		r = r.WithContext(context.WithValue(r.Context(), requestContextKey{}, c))
	}
	defer c.end()
	next.ServeHTTP(w, r)
}

// requestContextFrom returns the requestContext of a guarded request, or nil.
func requestContextFrom(ctx context.Context) *requestContext {
	c, _ := ctx.Value(requestContextKey{}).(*requestContext)
	return c
}

// redirectTarget returns the status of a slot that another node serves, so that the request can be redirected there.
// It returns nil if a record of the request may have been appended, or if the slot is not known to be on another
// node.
func (c *requestContext) redirectTarget() *replication.SlotStatus {
	if c.route.Key == nil || c.appended.Load() {
		return nil
	}
	status := c.responder.slots.status(c.route.Slot)
	if status.State != replication.NotServedHere {
		return nil
	}
	return &status
}

// WriteError writes the response for an error of Update, Read or HoldSlot.
//
//   - If the slot has moved to another node and nothing of the request was appended, it redirects the request to that
//     node (421).
//   - If something was appended before the slot moved, the outcome of the whole request is unknown (503
//     outcome_unknown). No proxy repeats the request, so a handler that calls Update twice never has its first update
//     applied again.
//   - Other problems are written as they are.
//   - Any error that wraps no *api.Problem is a fault of the service. It is logged, and the client gets 500.
func WriteError(w http.ResponseWriter, r *http.Request, err error) {
	if starting, isStarting := errors.AsType[Starting](err); isStarting {
		starting.respond(w, r)
		return
	}
	c := refusedContext(r)
	switch code := api.CodeOf(err); {
	case code == "":
		if c != nil {
			c.responder.logger.Error("request failed", "method", r.Method, "path", api.Truncate(r.URL.Path), "error", err)
		}
		err = api.NewProblem(api.CodeInternal, "the service failed")
	case code != api.CodeNotOwner && code != api.CodeSlotMoving:
	case c != nil && c.appended.Load():
		err = api.NewProblem(api.CodeOutcomeUnknown, "the slot moved to another node after part of the request had been applied")
	case c != nil && c.tryRedirect(w, r):
		return
	default:
		err = api.NewProblem(api.CodeSlotMoving, "the slot is being handed over")
	}
	writeProblem(w, endpoint.ProblemOf(err))
}

// SendAgain responds to a guarded request that has had no effect, and that this node can no longer serve although it still has the slot.
// The proxy sends the request again, by then perhaps to another node. Requests without a key get the problem.
func SendAgain(w http.ResponseWriter, r *http.Request, problem *api.Problem) {
	c := refusedContext(r)
	if c == nil || c.route.Key == nil || c.appended.Load() {
		writeProblem(w, problem)
		return
	}
	status := c.responder.slots.status(c.route.Slot)
	c.misdirected.Store(&status)
	c.responder.redirect(w, r, status, c.route.Slot)
}

// AllowRepeat says that a guarded request may be repeated although updates were made with its context so far: they were not its own, or
// it is idempotent. WriteError can then redirect it.
func AllowRepeat(r *http.Request) {
	if c := requestContextFrom(r.Context()); c != nil {
		c.appended.Store(false)
	}
}

// refusedContext returns the requestContext of a request that gets an error, or nil.
func refusedContext(r *http.Request) *requestContext {
	c := requestContextFrom(r.Context())
	if c != nil {
		c.refused.Store(true)
	}
	return c
}

// tryRedirect redirects the request if it can be, and reports whether it did.
func (c *requestContext) tryRedirect(w http.ResponseWriter, r *http.Request) bool {
	target := c.redirectTarget()
	if target == nil {
		return false
	}
	c.responder.stats.redirected.Add(1)
	c.misdirected.Store(target)
	c.responder.redirect(w, r, *target, c.route.Slot)
	return true
}
