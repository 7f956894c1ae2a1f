package nodesvc

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyalarms"
	"github.com/stead-io/stead/nodesvc/internal/keys/keytable"
	"github.com/stead-io/stead/nodesvc/internal/keys/limits"
	"github.com/stead-io/stead/nodesvc/internal/public"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// decision is what the guard does with a request for a slot.
type decision uint8

const (
	serve    decision = iota // the node is the primary
	redirect                 // another node may be: nothing of the request is applied
	park                     // the slot is being handed over to this node, or a newer ring than the node's has routed the request
)

// decide compares the node's role in a slot with the epoch that the proxy sent. The primary serves requests with an
// older epoch. One with a newer epoch waits until the node has learned of it.
func decide(status replication.SlotStatus, routed api.Epoch) decision {
	switch {
	case routed > status.Epoch, status.State == replication.ServingSoon:
		return park
	case status.State == replication.Serving:
		return serve
	default:
		return redirect
	}
}

// Guard returns a handler that calls next only while this node is the primary of the slot of the request's key. In
// next, KeyOf, SlotOf and RouteOf return what the guard has found out about the request.
//
// Guard responds to all other requests itself. If another node holds the slot, the status is 421 and the headers name
// that node; the request has changed nothing, and its body has not been read. While a slot is being handed over to
// this node, its requests wait for up to Config.ParkWait. A request that arrives after its proxy has stopped waiting for the
// response gets 421 too, and so does one for a node that had this node's address before.
// Guard also enforces the limits of keys, and lets keys take turns while next is saturated. It removes the headers Stead-Alarm,
// Stead-Alarm-Attempt and Stead-Job, so no caller can pass for an alarm or a job.
//
// Every response carries the epoch of the slot in the header Stead-Epoch, except a 421 that next writes itself, and what
// next writes to a hijacked connection. On a node with a Service, the guard also serves the paths below InternalPrefix.
//
// The http.ResponseWriter that next gets implements http.Flusher and http.Hijacker if that of the server does. With
// net/http, the latter is the case for HTTP/1.1, but not for HTTP/2. Over stead-mux there is no Hijacker either, but
// proxies send every request with the header Upgrade over HTTP/1.1.
//
// Unless [Node.HandleAlarms] names another one, the handler of the first call also gets the requests of alarms.
func (n *Node) Guard(next http.Handler) http.Handler {
	n.alarmSender.handler.CompareAndSwap(nil, &next)
	internal, guarded := n.Internal(), n.guard.around(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if n.config.Service != nil && strings.HasPrefix(r.URL.Path, InternalPrefix) {
			internal.ServeHTTP(w, r)
			return
		}
		guarded.ServeHTTP(w, r)
	})
}

// guard passes a request to the service only while the node serves the request's slot.
type guard struct {
	slots        *nodeSlots
	life         *lifecycle
	clock        *requestClock
	restrictions *limits.Restrictions
	limiter      *limits.Limiter
	public       *public.Server // may be nil
	parkWait     time.Duration
	responder    *responder
	stats        *counters
}

// around is Node.Guard without the paths below InternalPrefix.
func (g *guard) around(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if g.responder.refuseWrongNode(w, r) {
			return
		}
		if problem := checkCaller(r); problem != nil {
			g.responder.refuse(w, r, problem)
			return
		}
		removeNodeHeaders(r.Header)
		admitted := g.life.gate.add()
		if admitted {
			defer g.life.gate.done()
		}
		if g.parkUntilReady(r) && g.responder.refuseWrongNode(w, r) {
			return
		}
		former := formerContext(r)
		route, problem := g.routeOf(r, former)
		switch {
		case !admitted && (problem != nil || route.Key == nil || !g.handedAway(route.Slot)):
			g.responder.refuse(w, r, endpoint.Draining())
		case problem != nil:
			g.responder.refuse(w, r, problem)
		case !admitted:
			g.stats.redirected.Add(1)
			g.responder.redirect(w, r, g.slots.status(route.Slot), route.Slot)
		case route.Key == nil:
			g.stats.served.Add(1)
			g.responder.newContext(r, route, former).serve(next, w, r)
		default:
			g.admit(w, r, next, route, former)
		}
	})
}

// routeOf reads a request's route with the newest ring. It fails while the node cannot serve yet.
func (g *guard) routeOf(r *http.Request, former *requestContext) (Route, *api.Problem) {
	view := g.slots.view()
	if view == nil {
		return Route{}, endpoint.NoRing()
	}
	if g.slots.isOpening() {
		return Route{}, g.slots.notOpenYet()
	}
	var keyBuffer []byte
	if former != nil {
		keyBuffer = former.route.Key[:0]
	}
	return readRoute(r, view, keyBuffer)
}

// handedAway reports whether a node that is leaving has handed the slot over. Late requests for it can be redirected.
func (g *guard) handedAway(slot api.Slot) bool {
	return g.slots.isOpen() && g.life.failure.Err() == nil && g.slots.status(slot).State == replication.NotServedHere
}

// admit serves, parks, redirects or refuses a request with a key.
func (g *guard) admit(w http.ResponseWriter, r *http.Request, next http.Handler, route Route, former *requestContext) {
	// Only what neither reaches the service nor stores anything is free: the alarms of a key can be read and deleted whatever its limits.
	_, isForAlarms := next.(keyalarms.ClientHandler)
	isLimited := !isForAlarms || limits.MayStore(r)
	if !g.screen(w, r, &route, isLimited) {
		return
	}
	direct := g.public.TransferOf(r, g.slots.view())
	if direct != nil && direct.IsUpload() && direct.RedirectUpload(w, route.Epoch) {
		return
	}
	upload, problem := g.limiter.BeginUpload(r, route.Key)
	if problem != nil {
		g.refuseIn(route.Epoch, w, r, problem)
		return
	}
	defer upload.End()
	if upload != nil && r.ContentLength < 0 {
		r = r.WithContext(r.Context()) // the server needs its own body
		r.Body = upload
	}
	c := g.responder.newContext(r, route, former)
	c.writer = epochWriter{ResponseWriter: w, request: c, context: r.Context(), direct: direct}
	defer c.writer.close()
	if isLimited && !g.limit(w, r, c) {
		return
	}
	if r.Header["Upgrade"] != nil {
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		r, c.writer.stream.Cancel = r.WithContext(ctx), cancel
	}
	g.stats.served.Add(1)
	c.serve(next, c.writer.forHandler(), r)
	c.writer.finish()
}

// screen reports whether the service may get a request now, and sets the epoch of its route. Otherwise it responds.
func (g *guard) screen(w http.ResponseWriter, r *http.Request, route *Route, isLimited bool) bool {
	status, problem := g.parkUntilKnown(r, *route)
	switch {
	case problem != nil:
		g.responder.refuse(w, r, problem)
		return false
	case status.State == replication.NotServedHere:
		g.stats.redirected.Add(1)
		g.responder.redirect(w, r, status, route.Slot)
		return false
	case g.clock.expired(w.Header(), r): // a proxy that still waits sends the request again
		problem = api.NewProblem(api.CodeExpired, "the request arrived after its deadline")
	case isLimited:
		problem = g.limiter.Check(r, route.Slot, route.Key)
	default:
		problem = g.restrictions.CheckRebuilding()
	}
	if route.Epoch = status.Epoch; problem != nil {
		g.refuseIn(route.Epoch, w, r, problem)
	}
	return problem == nil
}

// limit reports whether a request is within its key's limits, and waits for its turn. Otherwise it responds.
func (g *guard) limit(w http.ResponseWriter, r *http.Request, c *requestContext) bool {
	admitted, problem := g.limiter.Admit(r, c.route.Slot, c.route.Key, c.route.Hash, g.public.HasAccepted(r))
	if admitted.MustWait {
		problem = admitted.AwaitTurn(r.Context(), g.clock.patience(r, limits.TurnWaitMax))
	}
	if problem != nil {
		g.refuseIn(c.route.Epoch, w, r, problem)
		return false
	}
	if admitted.MustWait && !g.screen(w, r, &c.route, true) { // it has held no slot meanwhile
		admitted.End(keytable.Repeated, false)
		return false
	}
	c.writer.admission, c.writer.stream.Restrictions = admitted, g.restrictions
	return true
}

// refuseIn refuses a request for a slot that the node serves in an epoch.
func (g *guard) refuseIn(epoch api.Epoch, w http.ResponseWriter, r *http.Request, problem *api.Problem) {
	w.Header().Set(api.HeaderEpoch, formatEpoch(epoch))
	g.responder.refuse(w, r, problem)
}
