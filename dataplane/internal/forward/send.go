package forward

import (
	"bytes"
	"errors"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/nodestats"
	"github.com/stead-io/stead/dataplane/internal/placement"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/http/wire"
	"github.com/stead-io/stead/internal/shardkey"
)

// delivery is a request on its way to nodes: its head and body as a node gets them, its time limits, and the count of its attempts.
type delivery struct {
	handler  *Handler
	client   *clientRequest
	route    *route
	response *responseWriter
	trace    *trace

	body        upstream.Body
	request     upstream.Request // as it is sent to the node
	deadline    time.Time        // for finding a node that serves the request
	longRunning longRunning
	direct      directTransfer

	nodeStats   *nodestats.Node // of the node that the request was sent to last; nil before the first attempt
	began       time.Time       // of the last attempt
	retries     int             // how often the request was sent again
	misdirected int             // how many of these retries followed a 421
}

// end clears the delivery for the next request.
func (d *delivery) end() {
	d.leaveNode()
	if d.response.call != nil {
		d.handler.calls.Add(-1)
	}
	d.body.Reset(nil, 0, 0)
	d.request = upstream.Request{Head: reuseBuffer(d.request.Head)}
	d.longRunning, d.direct = longRunning{}, directTransfer{base: d.direct.base[:0]}
	d.retries, d.misdirected = 0, 0
}

// sendWithRetries sends the request to its node, and again wherever the slot has moved, until a response has been relayed.
// Otherwise it returns the problem.
func (x *exchange) sendWithRetries() *api.Problem {
	if problem := x.delivery.prepareBody(); problem != nil {
		return problem
	}
	state := x.newRetryState()
	for {
		x.delivery.enterNode()
		if x.route.ring != x.handler.Routes.Ring() && state.redirects == 0 { // the node may be drained by now, and the beats have not counted this request
			if problem := x.delivery.reroute(); problem != nil {
				return problem
			}
			continue
		}
		to := placement.TargetOf(x.route.node)
		if !state.allowed(to) {
			if problem := state.retryBreakerOpen(); problem != nil {
				return problem
			}
			continue
		}
		response, err := x.delivery.attempt(to)
		var problem *api.Problem
		switch {
		case err != nil:
			x.delivery.renewDeadlines(x.delivery.began)
			problem = state.retryAfterError(err)
		case x.delivery.asksOwnCache(response.Head()):
			skipBody(response)
			if problem = x.delivery.reroute(); problem == nil {
				continue
			}
		case !x.route.isMisdirected(response.Head()):
			x.relay(response)
			return nil
		case steadField(&response.Head().Head, api.HeaderStarting) != nil:
			if problem = state.retryStarting(response); problem == nil {
				continue
			}
		default:
			x.delivery.renewDeadlines(x.delivery.began)
			problem = state.retryMisdirected(response)
		}
		if problem != nil {
			return problem
		}
		x.handler.metrics.retries.Add(1)
		x.delivery.nodeStats.Retries.Add(1)
		x.delivery.retries++
	}
}

// attempt sends the request to the node that it is routed to, and records the outcome.
func (d *delivery) attempt(to upstream.Target) (upstream.Response, error) {
	d.writeHead()
	d.began = time.Now()
	if d.route.cache.tier != nil {
		d.beginAtCache(d.began)
	}
	response, err := d.checkNode(d.send(to))
	d.route.recordResult(to, err)
	status := 0
	if err == nil {
		status = response.Head().Status
		if cache := d.route.cache.node; cache != nil {
			cache.CountResponse()
		}
		d.nodeStats.Clock.Learn(steadField(&response.Head().Head, api.HeaderClock), d.began)
	} else {
		d.countTimeout(err)
	}
	d.nodeStats.CountAttempt(status)
	d.observeLatency(d.began, response, err)
	d.trace.endAttempt(status, d.failureName(err), d.request.Retries)
	return response, err
}

// send sends the request to a node and returns when the head of its response has arrived.
func (d *delivery) send(to upstream.Target) (response upstream.Response, err error) {
	d.response.attempt.begin(d.handler, d.route.placement(to), d.response.call)
	if len(d.client.protocols) > 0 && !d.route.overH2C() {
		response, err = d.handler.Transports.H1.Upgrade(to, &d.request, d.client.protocols)
	} else {
		response, err = d.handler.Transports.To(to).Send(to, &d.request)
	}
	if err == nil && !d.response.attempt.respond() {
		d.closeRefused(response)
		cause := d.response.attempt.cancelCause()
		return nil, &upstream.Failure{Stage: upstream.CancelStage(cause), Err: cause}
	}
	return response, err
}

// prepareBody reads a short body and prepares a longer one for streaming. The deadline for the response begins afterwards.
func (d *delivery) prepareBody() *api.Problem {
	config := d.handler.limits.Load()
	d.request.Body = nil
	received := d.client.started
	d.longRunning = d.client.classify(config.LongRunningPaths)
	if d.longRunning.isCall {
		d.beginCall()
	}
	if d.client.conn.HasLogin() {
		d.request.Owner = d.client.conn.Owner(d.client.clientAddr())
	}
	d.allowDirect()
	if d.longRunning.is && d.client.head.Length == wire.Chunked {
		d.client.conn.AllowQuietBody(config.LongRunningTimeout)
	}
	if source := d.client.conn.Body(); source != nil {
		totalMax := config.BodyMax
		if d.response.call != nil && d.client.head.Length == wire.Chunked {
			source, totalMax = d.followMessages(source, config.BodyMax)
		}
		d.body.Reset(source, d.client.head.Length, totalMax)
		d.body.SetBudget(d.handler.bodyShare)
		d.request.Body = &d.body
		if problem := d.readBody(); problem != nil {
			return problem
		}
		received = time.Now()
	}
	if d.longRunning.limit > 0 {
		d.response.callLimit = d.client.started.Add(d.longRunning.limit)
		d.request.EndBy = d.response.callLimit.Add(callLimitGrace)
	}
	d.setDeadlines(config, received)
	d.request.HeadMax, d.request.HeadOnly = config.HeadMax, d.client.head.IsHead()
	d.request.Repeatable = d.client.head.IsSafe() || len(otherField(&d.client.head.Head, api.HeaderIdempotencyKey)) > 0
	d.request.ExpectContinue = d.client.head.Minor == 1 && d.client.head.Length > upstream.ReplayMax || d.direct.isUpload
	d.request.Client = d.response
	return nil
}

// readBody reads a short body, unless the node decides whether the client should send it here. If the key is in the body, it
// reads the whole body and routes the request.
func (d *delivery) readBody() *api.Problem {
	if d.direct.isUpload {
		return nil
	}
	if !d.route.keyInBody {
		if err := d.body.BufferShort(); err != nil {
			return d.client.failed(err)
		}
		return nil
	}
	buffer := d.body.BufferAll
	if d.route.ring.View.Settings.Cache { // its rules are lenient
		buffer = d.body.BufferBeginning
	}
	body, err := buffer(shardkey.BodyMax)
	if errors.Is(err, upstream.ErrBodyTooLarge) && d.handler.limits.Load().BodyMax > shardkey.BodyMax {
		d.client.conn.DisableKeepAlive()
		return shardkey.BodyTooLong()
	}
	if errors.Is(err, upstream.ErrBudgetExceeded) {
		d.client.conn.DisableKeepAlive()
		return api.NewProblem(api.CodeOverloaded, "the key is in the body, and %d bytes of other long bodies are buffered already", d.handler.bodies.Reserved())
	}
	if err != nil {
		return d.client.failed(err)
	}
	key := &d.route.keyRequest
	if key.Body, key.Length, key.IsCut = body, int64(len(body)), !d.body.AtEOF(); key.IsCut { // sending the rest reuses the buffer
		key.Body, key.Length = bytes.Clone(body), d.body.Length
	}
	return d.route.find()
}

// writeHead begins an attempt: it composes the request's head for the current node.
func (d *delivery) writeHead() {
	d.enterNode()
	address := api.HostPort(d.route.node.Address)
	isEncrypted := d.handler.IsEncrypted && !api.IsPlain(d.route.node.Address)
	d.trace.beginAttempt(d.route.forTrace(), address, isEncrypted)
	d.setForwardingHeaders()
	d.route.headers.Cluster, d.route.headers.Node = d.route.ring.View.Table.Cluster, d.route.node.ID
	d.route.headers.Expires = d.nodeStats.Clock.At(d.attemptDeadline())
	if len(d.client.protocols) > 0 && !d.route.overH2C() {
		d.request.Head = upstream.AppendUpgrade(d.request.Head[:0], d.client.head, address, d.route.headers, d.client.protocols)
	} else {
		d.request.Head = upstream.AppendRequest(d.request.Head[:0], d.client.head, address, d.route.headers, d.request.ExpectContinue)
	}
	d.request.Head = d.route.untag(d.request.Head)
}

// attemptDeadline returns when the node must have begun to process the request. A body that the client is still sending
// may take longer than the deadline; its head does not.
func (d *delivery) attemptDeadline() time.Time {
	if d.request.Body != nil && !d.request.Body.AtEOF() {
		return time.Now().Add(d.request.SendTimeout)
	}
	return d.deadline
}
