package guard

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

// Request is what the node knows about a guarded request.
type Request struct {
	responder *Responder
	Route     Route // Key is nil if the request has none
	Local     bool  // reads need no confirmation by the replicas
	IsJob     bool  // a job has sent it
	MayBorrow bool  // see withReserve

	writer epochWriter // of the response
	epoch  [1]string   // value of its epoch header

	Appended    atomic.Bool                            // a record of the request may have been appended to a log
	refused     atomic.Bool                            // the response is one of WriteError or SendAgain
	misdirected atomic.Pointer[replication.SlotStatus] // the status that WriteError sent with a 421

	// These are for the archive, see origins.go.
	id                     string // empty: it has none
	hasResponded, hasEnded atomic.Bool
	shared                 atomic.Pointer[writer]      // see Origins.ShareWrites
	listedIn               atomic.Pointer[originShard] // where it may be the last one that has updated its key
}

type requestContextKey struct{}

// formerContext returns the Request of an earlier request to be used again, or nil. Only stead-mux keeps one, for handlers
// that keep nothing of a request.
func formerContext(r *http.Request) *Request {
	holder, ok := r.Context().(interface{ Former() any })
	if !ok {
		return nil
	}
	former, _ := holder.Former().(*Request)
	return former
}

// newContext returns what the node knows about a request, in former if that is not nil.
func (s *Responder) newContext(r *http.Request, route Route, former *Request) *Request {
	if former == nil {
		former = new(Request)
	}
	*former = Request{responder: s, Route: route, Local: r.Header.Get(api.HeaderRead) == api.ReadLocal}
	former.MayBorrow = limits.ReadsOrDeletes(r)
	if ids := r.Header[headerRequestID]; len(ids) > 0 && len(ids[0]) <= replication.RequestLengthMax {
		former.id = idOfClient(ids[0])
	}
	return former
}

// serve calls next with c in the request's context.
func (c *Request) serve(next http.Handler, w http.ResponseWriter, r *http.Request) {
	if holder, ok := r.Context().(interface{ Attach(key, value any) bool }); !ok || !holder.Attach(requestContextKey{}, c) {
		r = r.WithContext(context.WithValue(r.Context(), requestContextKey{}, c))
	}
	defer c.end()
	next.ServeHTTP(w, r)
}

// RequestOf returns the Request of a guarded request, or nil.
func RequestOf(ctx context.Context) *Request {
	c, _ := ctx.Value(requestContextKey{}).(*Request)
	return c
}

// redirectTarget returns the status of a slot that another node serves, so that the request can be redirected there.
// It returns nil if a record of the request may have been appended, or if the slot is not known to be on another
// node.
func (c *Request) redirectTarget() *replication.SlotStatus {
	if c.Route.Key == nil || c.Appended.Load() {
		return nil
	}
	status := c.responder.Slots.Status(c.Route.Slot)
	if status.State != replication.NotServedHere {
		return nil
	}
	return &status
}

// WriteError implements the function of package nodesvc, which has the contract.
func WriteError(w http.ResponseWriter, r *http.Request, err error) {
	if starting, isStarting := errors.AsType[Starting](err); isStarting {
		starting.respond(w, r)
		return
	}
	if writeStatusError(w, err) {
		return
	}
	c := refusedContext(r)
	switch code := api.CodeOf(err); {
	case code == "":
		if c != nil {
			c.responder.Logger.Error("request failed", "method", r.Method, "path", api.Truncate(r.URL.Path), "error", err)
		}
		err = api.NewProblem(api.CodeInternal, "the service failed")
	case code != api.CodeNotOwner && code != api.CodeSlotMoving:
	case c != nil && c.Appended.Load():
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
	if c == nil || c.Route.Key == nil || c.Appended.Load() {
		writeProblem(w, problem)
		return
	}
	status := c.responder.Slots.Status(c.Route.Slot)
	c.misdirected.Store(&status)
	c.responder.Redirect(w, r, status, c.Route.Slot)
}

// AllowRepeat implements the function of package nodesvc, which has the contract.
func AllowRepeat(r *http.Request) {
	if c := RequestOf(r.Context()); c != nil {
		c.Appended.Store(false)
	}
}

// refusedContext returns the Request of a request that gets an error, or nil.
func refusedContext(r *http.Request) *Request {
	c := RequestOf(r.Context())
	if c != nil {
		c.refused.Store(true)
	}
	return c
}

// tryRedirect redirects the request if it can be, and reports whether it did.
func (c *Request) tryRedirect(w http.ResponseWriter, r *http.Request) bool {
	target := c.redirectTarget()
	if target == nil {
		return false
	}
	c.responder.Stats.Redirected.Add(1)
	c.misdirected.Store(target)
	c.responder.Redirect(w, r, *target, c.Route.Slot)
	return true
}
