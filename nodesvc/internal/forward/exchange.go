package forward

import (
	"context"
	"errors"
	"io"
	"math"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/http/wire"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/node/guard"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
	"github.com/stead-io/stead/nodesvc/internal/supervision/suspects"
)

// noBudget has only short bodies buffered.
var noBudget = upstream.NewBudget(0)

// exchange is a request and its response. It implements upstream.Client.
type exchange struct {
	forwarder *Forwarder
	target    upstream.Target
	writer    http.ResponseWriter
	incoming  *http.Request
	request   upstream.Request
	body      upstream.Body
	protocols []string // requested by Upgrade
	names     []string // of the request's headers
	response  responseHeader
	canceller canceller   // of the request; nil: its context is watched
	detach    func() bool // from that context
	call      suspects.Call
	cutOff    bool // the body of the response could not be read to its end

	mu        sync.Mutex
	closer    io.Closer // what to close when the context ends; nil: nothing
	cancelled bool
}

// begin prepares a request. finish or release must be called after it.
func (f *Forwarder) begin(w http.ResponseWriter, r *http.Request, protocols []string) *exchange {
	x := f.exchanges.Get().(*exchange)
	x.forwarder, x.writer, x.incoming, x.protocols = f, w, r, protocols
	x.target, x.closer, x.cancelled, x.cutOff = f.target, nil, false, false
	if delayed, ok := w.(*gate.Response); ok && f.target.Address == "" {
		x.target = delayed.Target()
	}
	x.request = upstream.Request{
		Head: x.request.Head[:0], HeadMax: upstreamHeaderMax, HeadOnly: r.Method == http.MethodHead, Unfold: true, Repeatable: isRepeatable(r),
		Deadline: upstream.Never, Client: x,
	}
	if w != nil { // the sidecar's own requests are no client's, whatever their context
		x.request.Owner = ownerOf(r)
	}
	if r.ContentLength != 0 {
		x.body.Reset((*bodySource)(r), r.ContentLength, math.MaxInt64)
		x.body.SetBudget(noBudget)
		x.request.Body, x.request.ExpectContinue = &x.body, strings.EqualFold(r.Header.Get("Expect"), "100-continue")
	}
	x.appendHead()
	x.watch()
	return x
}

// canceller is a http.ResponseWriter that says itself when its request is cancelled. That costs less than to watch the context.
type canceller interface{ CloseOnCancel(io.Closer) error }

// watch begins to wait for the end of the request's context.
func (x *exchange) watch() {
	x.canceller, x.detach = nil, nil
	if x.forwarder.SameContext && x.writer != nil && x.protocols == nil {
		for w := x.writer; x.canceller == nil; {
			wrapper, isWrapper := w.(interface{ Unwrap() http.ResponseWriter })
			if !isWrapper {
				x.canceller, _ = w.(canceller)
				break
			}
			w = wrapper.Unwrap()
		}
	}
	if x.canceller == nil {
		x.detach = context.AfterFunc(x.incoming.Context(), x.cancel)
	}
}

// isRepeatable reports whether the service may receive a request twice, if its connection fails before a response.
func isRepeatable(r *http.Request) bool {
	return wire.IsSafeMethod(r.Method) || r.Header[api.HeaderIdempotencyKey] != nil
}

// send returns when the head of the response has arrived. A short body is read before, so that it is sent together with the head.
func (x *exchange) send() (upstream.Response, error) {
	if x.request.Body != nil && !x.request.ExpectContinue {
		if err := x.body.BufferShort(); err != nil {
			return nil, &upstream.Failure{Stage: upstream.ClientFailed, Err: err}
		}
	}
	if err := x.beginCall(); err != nil {
		return nil, err
	}
	if x.protocols != nil {
		return x.forwarder.transport.Upgrade(x.target, &x.request, x.protocols)
	}
	return x.forwarder.transport.Send(x.target, &x.request)
}

// finish relays the response, or writes the problem. It panics with http.ErrAbortHandler if the response is incomplete, so that the
// client notices it.
func (x *exchange) finish(response upstream.Response, err error) {
	if err != nil {
		problem := x.problem(err)
		if delayed, ok := x.writer.(*gate.Response); ok {
			delayed.Break(problem)
		}
		x.endFailedCall(problem)
		if x.goesElsewhere(problem, err) {
			guard.SendAgain(x.writer, x.incoming, problem)
		} else {
			nodesvc.WriteError(x.writer, x.incoming, problem)
		}
		x.release()
		return
	}
	err = x.relay(response)
	x.endRelayedCall(response, err)
	if !response.Uploaded() {
		x.InterruptRead()
	}
	response.Close()
	x.release()
	if err != nil && !errors.Is(err, nodesvc.ErrDirectTransfer) {
		panic(http.ErrAbortHandler)
	}
}

// goesElsewhere reports whether another node is about to get the slot of a request that has failed, and may get the request too. The transport
// connects again only for a request that may be repeated.
func (x *exchange) goesElsewhere(problem *api.Problem, err error) bool {
	f := x.forwarder
	if errors.Is(err, syscall.ECONNREFUSED) && f.Refused != nil && f.Refused(syscall.ECONNREFUSED) {
		return true
	}
	return problem.Code == api.CodeServiceUnhealthy && f.Ends != nil && f.Ends()
}

// release frees the exchange for another request, unless its context has ended: cancel may still run then.
func (x *exchange) release() {
	if x.canceller != nil || x.detach() {
		x.writer, x.incoming, x.canceller, x.detach, x.request.Client = nil, nil, nil, nil, nil
		x.body.Reset(nil, 0, 0)
		x.forwarder.exchanges.Put(x)
	}
}

// problem returns the problem for a request that got no response. It says whether the service may have received the request.
func (x *exchange) problem(err error) *api.Problem {
	if refused, isOwn := err.(*api.Problem); isOwn {
		return refused
	}
	if refused, isProblem := errors.AsType[*api.Problem](err); isProblem && refused.Code == api.CodeKeyFull { // the guard has ended the body
		return refused
	}
	var failure *upstream.Failure
	_ = errors.As(err, &failure) // every error of a transport is one
	switch {
	case x.incoming.Context().Err() != nil:
		return api.NewProblem(api.CodeOwnerTimeout, "the request ended before the service responded")
	case failure.Stage == upstream.ClientFailed:
		return api.NewProblem(api.CodeBadRequest, "cannot read the body of the request: %v", err)
	case failure.Stage == upstream.NotConnected && (x.request.Retries == 0 || !x.request.Repeatable):
		return api.NewProblem(api.CodeServiceUnhealthy, "the service does not accept requests; nothing was sent")
	default:
		return api.NewProblem(api.CodeOwnerFailed, "the service did not respond completely: %v", err)
	}
}

// cancel is called when the context of the request ends.
func (x *exchange) cancel() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.cancelled = true
	if x.closer != nil {
		_ = x.closer.Close()
	}
}

// CloseOnCancel implements upstream.Client.
func (x *exchange) CloseOnCancel(closer io.Closer) error {
	if x.canceller != nil {
		if x.canceller.CloseOnCancel(closer) != nil {
			return upstream.ErrClientGone
		}
		return nil
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.closer = closer
	if x.cancelled {
		return upstream.ErrClientGone
	}
	return nil
}

// InterruptRead implements upstream.Client.
func (x *exchange) InterruptRead() {
	if x.writer == nil {
		return // the sidecar's own requests have bodies that need no waiting
	}
	_ = http.NewResponseController(x.writer).SetReadDeadline(time.Unix(1, 0))
}
