// Package guard passes requests to the service, but only while the node serves the slot of their key. Other requests wait, get 421 or are
// refused. It keeps what the node knows about each request, turns errors into responses, and makes the requests of alarms and jobs.
package guard

import (
	"context"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/http/pageguard"
	"github.com/stead-io/stead/nodesvc/internal/direct/public"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyalarms"
	"github.com/stead-io/stead/nodesvc/internal/keys/keytable"
	"github.com/stead-io/stead/nodesvc/internal/keys/limits"
	"github.com/stead-io/stead/nodesvc/internal/node/lifecycle"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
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

// Guard passes a request to the service only while the node serves the request's slot.
type Guard struct {
	Slots        *nodeslots.Slots
	Life         *lifecycle.Lifecycle
	Clock        *Clock
	Restrictions *limits.Restrictions
	Limiter      *limits.Limiter
	Public       *public.Server // may be nil
	Pages        pageguard.Guard
	ParkWait     time.Duration
	Responder    *Responder
	Stats        *Counters
	Trusts       func(transport.Identity) bool // reports whether an identity holds for the node's service
}

// Around returns a handler that calls next only while the node serves the slot of the request's key, see nodesvc.Node.Guard.
func (g *Guard) Around(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if g.RefuseMisdirected(w, r) {
			return
		}
		if problem := g.checkCaller(r); problem != nil {
			g.Responder.Refuse(w, r, problem)
			return
		}
		removeNodeHeaders(r.Header)
		admitted := g.Life.Gate.Add()
		if admitted {
			defer g.Life.Gate.Done()
		}
		if g.parkUntilReady(r) && g.RefuseMisdirected(w, r) {
			return
		}
		former := formerContext(r)
		route, problem := g.routeOf(r, former)
		switch {
		case !admitted && (problem != nil || route.Key == nil || !g.handedAway(route.Slot)):
			g.Responder.Refuse(w, r, endpoint.Draining())
		case problem != nil:
			g.Responder.Refuse(w, r, problem)
		case !admitted:
			g.Stats.Redirected.Add(1)
			g.Responder.Redirect(w, r, g.Slots.Status(route.Slot), route.Slot)
		case route.Key == nil:
			g.Stats.Served.Add(1)
			g.Responder.newContext(r, route, former).serve(next, w, r)
		default:
			g.admit(w, r, next, route, former)
		}
	})
}

// routeOf reads a request's route with the newest ring. It fails while the node cannot serve yet.
func (g *Guard) routeOf(r *http.Request, former *Request) (Route, *api.Problem) {
	view := g.Slots.View()
	if view == nil {
		return Route{}, endpoint.NoRing()
	}
	if g.Slots.IsOpening() {
		return Route{}, g.Slots.NotOpenYet()
	}
	var keyBuffer []byte
	if former != nil {
		keyBuffer = former.Route.Key[:0]
	}
	return readRoute(r, view, keyBuffer)
}

// handedAway reports whether a node that is leaving has handed the slot over. Late requests for it can be redirected.
func (g *Guard) handedAway(slot api.Slot) bool {
	return g.Slots.IsOpen() && g.Life.Failure.Err() == nil && g.Slots.Status(slot).State == replication.NotServedHere
}

// admit serves, parks, redirects or refuses a request with a key.
func (g *Guard) admit(w http.ResponseWriter, r *http.Request, next http.Handler, route Route, former *Request) {
	// Only what neither reaches the service nor stores anything is free: the alarms of a key can be read and deleted whatever its limits.
	_, isForAlarms := next.(keyalarms.ClientHandler)
	isLimited := !isForAlarms || limits.MayStore(r)
	if !g.screen(w, r, &route, isLimited) {
		return
	}
	direct := g.Public.TransferOf(r, g.Slots.View())
	if direct != nil && direct.IsUpload() && direct.RedirectUpload(w, route.Epoch) {
		return
	}
	upload, problem := g.Limiter.BeginUpload(r, route.Key)
	if problem != nil {
		g.refuseIn(route.Epoch, w, r, problem)
		return
	}
	defer upload.End()
	if upload != nil && r.ContentLength < 0 {
		r = r.WithContext(r.Context()) // the server needs its own body
		r.Body = upload
	}
	c := g.Responder.newContext(r, route, former)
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
	g.Stats.Served.Add(1)
	c.serve(next, c.writer.forHandler(), r)
	c.writer.finish()
}

// screen reports whether the service may get a request now, and sets the epoch of its route. Otherwise it responds.
func (g *Guard) screen(w http.ResponseWriter, r *http.Request, route *Route, isLimited bool) bool {
	status, problem := g.parkUntilKnown(r, *route)
	switch {
	case problem != nil:
		g.Responder.Refuse(w, r, problem)
		return false
	case status.State == replication.NotServedHere:
		g.Stats.Redirected.Add(1)
		g.Responder.Redirect(w, r, status, route.Slot)
		return false
	case g.Clock.expired(w.Header(), r): // a proxy that still waits sends the request again
		problem = api.NewProblem(api.CodeExpired, "the request arrived after its deadline")
	case isLimited:
		problem = g.Limiter.Check(r, route.Slot, route.Key)
	default:
		problem = g.Restrictions.CheckRebuilding()
	}
	if route.Epoch = status.Epoch; problem != nil {
		g.refuseIn(route.Epoch, w, r, problem)
	}
	return problem == nil
}

// limit reports whether a request is within its key's limits, and waits for its turn. Otherwise it responds.
func (g *Guard) limit(w http.ResponseWriter, r *http.Request, c *Request) bool {
	admitted, problem := g.Limiter.Admit(r, c.Route.Slot, c.Route.Key, c.Route.Hash, g.Public.HasAccepted(r))
	if admitted.MustWait {
		problem = admitted.AwaitTurn(r.Context(), g.Clock.patience(r, limits.TurnWaitMax))
	}
	if problem != nil {
		g.refuseIn(c.Route.Epoch, w, r, problem)
		return false
	}
	if admitted.MustWait && !g.screen(w, r, &c.Route, true) { // it has held no slot meanwhile
		admitted.End(keytable.Repeated, false)
		return false
	}
	c.writer.admission, c.writer.stream.Restrictions = admitted, g.Restrictions
	return true
}

// refuseIn refuses a request for a slot that the node serves in an epoch.
func (g *Guard) refuseIn(epoch api.Epoch, w http.ResponseWriter, r *http.Request, problem *api.Problem) {
	w.Header().Set(api.HeaderEpoch, FormatEpoch(epoch))
	g.Responder.Refuse(w, r, problem)
}
