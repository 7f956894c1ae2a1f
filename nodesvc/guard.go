package nodesvc

import (
	"net/http"
	"strconv"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/replication"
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
//
// Every response carries the epoch of the slot in the header Stead-Epoch, except a 421 that next writes itself, and what
// next writes to a hijacked connection. On a node with a Service, the guard also serves the paths below InternalPrefix.
//
// The http.ResponseWriter that next gets implements http.Flusher and http.Hijacker if that of the server does. With
// net/http, the latter is the case for HTTP/1.1, but not for HTTP/2. Over stead-mux there is no Hijacker either, but
// proxies send every request with the header Upgrade over HTTP/1.1.
//
// The handler of the first call also gets the requests of alarms, see [Node.Schedule].
func (n *Node) Guard(next http.Handler) http.Handler {
	n.alarmHandler.CompareAndSwap(nil, &next)
	internal, guarded := n.Internal(), n.guard(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if n.config.Service != nil && strings.HasPrefix(r.URL.Path, InternalPrefix) {
			internal.ServeHTTP(w, r)
			return
		}
		guarded.ServeHTTP(w, r)
	})
}

// guard is Guard without the paths below InternalPrefix.
func (n *Node) guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if n.RefuseWrongNode(w, r) {
			return
		}
		if problem := checkCaller(r); problem != nil {
			n.refuse(w, r, problem)
			return
		}
		admitted := n.gate.add()
		if admitted {
			defer n.gate.done()
		}
		if n.parkUntilReady(r) && n.RefuseWrongNode(w, r) {
			return
		}
		former := formerContext(r)
		route, problem := n.routeOf(r, former)
		switch {
		case !admitted && (problem != nil || route.Key == nil || !n.handedAway(route.Slot)):
			n.refuse(w, r, draining())
		case problem != nil:
			n.refuse(w, r, problem)
		case !admitted:
			n.stats.redirected.Add(1)
			n.redirect(w, r, n.slotState(route.Slot), route.Slot)
		case route.Key == nil:
			n.stats.served.Add(1)
			n.newContext(r, route, former).serve(next, w, r)
		default:
			n.admit(w, r, next, route, former)
		}
	})
}

// routeOf reads a request's route with the newest ring. It fails while the node cannot serve yet.
func (n *Node) routeOf(r *http.Request, former *requestContext) (Route, *api.Problem) {
	view := n.View()
	if view == nil {
		return Route{}, noRing()
	}
	if n.config.Service != nil && n.replicator.Load() == nil {
		return Route{}, n.notOpenYet()
	}
	var keyBuffer []byte
	if former != nil {
		keyBuffer = former.route.Key[:0]
	}
	return readRoute(r.Header, view, keyBuffer)
}

// handedAway reports whether a node that is leaving has handed the slot over. Late requests for it can be redirected.
func (n *Node) handedAway(slot api.Slot) bool {
	return n.replicator.Load() != nil && n.Err() == nil && n.slotState(slot).State == replication.NotServedHere
}

// newContext returns what the node knows about a request, in former if that is not nil.
func (n *Node) newContext(r *http.Request, route Route, former *requestContext) *requestContext {
	if former == nil {
		former = new(requestContext)
	}
	*former = requestContext{node: n, route: route, local: r.Header.Get(api.HeaderRead) == api.ReadLocal}
	return former
}

// admit serves, parks or redirects a request with a key.
func (n *Node) admit(w http.ResponseWriter, r *http.Request, next http.Handler, route Route, former *requestContext) {
	status, problem := n.parkUntilKnown(r, route)
	switch {
	case problem != nil:
		n.refuse(w, r, problem)
		return
	case status.State == replication.NotServedHere:
		n.stats.redirected.Add(1)
		n.redirect(w, r, status, route.Slot)
		return
	case n.clock.expired(w.Header(), r):
		w.Header().Set(api.HeaderEpoch, formatEpoch(status.Epoch)) // a proxy that still waits sends the request again
		n.refuse(w, r, api.NewProblem(api.CodeExpired, "the request arrived after its deadline"))
		return
	}
	// The service gets no request below InternalPrefix, so the alarms of a suspended key can be read and deleted.
	if problem := n.CheckSuspended(route.Key); problem != nil && !strings.HasPrefix(r.URL.Path, InternalPrefix) {
		w.Header().Set(api.HeaderEpoch, formatEpoch(status.Epoch))
		n.refuse(w, r, problem)
		return
	}
	route.Epoch = status.Epoch
	direct := n.directTransferOf(r)
	if direct != nil && direct.isUpload() && direct.redirectUpload(w, status.Epoch) {
		return
	}
	n.stats.served.Add(1)
	c := n.newContext(r, route, former)
	c.writer = epochWriter{ResponseWriter: w, request: c, context: r.Context(), direct: direct}
	c.serve(next, c.writer.forHandler(), r)
	c.writer.finish()
}

func (n *Node) redirect(w http.ResponseWriter, r *http.Request, status replication.SlotStatus, slot api.Slot) {
	respondBeforeBody(w, r)
	w.Header().Set(api.HeaderEpoch, formatEpoch(status.Epoch))
	problem := api.NewProblem(api.CodeNotOwner, "node %s does not hold slot %d", n.config.ID, slot)
	if status.Owner != "" {
		w.Header().Set(api.HeaderOwner, string(status.Owner))
		problem.Detail += "; " + string(status.Owner) + " does"
	}
	problem.WriteTo(w)
}

func (n *Node) refuse(w http.ResponseWriter, r *http.Request, problem *api.Problem) {
	n.stats.refused.Add(1)
	respondBeforeBody(w, r)
	problem.WriteTo(w)
}

// respondBeforeBody makes net/http send the response at once. Otherwise, it first reads the rest of the request's body, which a
// client may not send before it has a response. A short body is on its way, so net/http may read it.
//
// The connection is closed after such a response: if net/http reads the rest of the body then, it may break off the next
// request on the connection.
func respondBeforeBody(w http.ResponseWriter, r *http.Request) {
	if 0 <= r.ContentLength && r.ContentLength <= keptBodyMax || r.ProtoMajor != 1 {
		return
	}
	if http.NewResponseController(w).EnableFullDuplex() == nil {
		w.Header().Set("Connection", "close")
	}
}

func draining() *api.Problem {
	return api.NewProblem(api.CodeDraining, "the node is leaving")
}

func noRing() *api.Problem {
	return api.NewProblem(api.CodeNoRing, "the node has not received a ring yet")
}

func formatEpoch(epoch api.Epoch) string { return strconv.FormatUint(uint64(epoch), 10) }
