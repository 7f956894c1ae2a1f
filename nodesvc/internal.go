package nodesvc

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/nodesvc/internal/replication/peer"
)

// InternalPrefix is the prefix of the paths that a node with a Service keeps for other nodes and for operators.
const InternalPrefix = api.ReservedPrefix

// stallTimeout limits a single read or write of a slot's state on the network.
const stallTimeout = time.Minute

// Internal returns the handler of the paths below InternalPrefix. Guard calls it; only a service that passes requests
// for these paths around the guard has to call it itself.
//
//	GET /.stead/peer                 connections from other nodes
//	GET /.stead/slots                the slots that the node holds, and its role in each
//	GET /.stead/slots/{slot}/digest  digest of the slot's state; replicas with the same records have the same one
//	GET /.stead/slots/{slot}/state   the slot's state, from its primary
//	PUT /.stead/slots/{slot}/state   replaces the state on all replicas; over=true is required if the slot is not empty
//	POST /.stead/slots/{slot}/check  responds as PUT would for the state in the body, and changes nothing
//	POST /.stead/slots/{slot}/compare compares the slot's replicas, at its primary; keep=NODE names the sound one
//	POST /.stead/check               reads the node's files; with part=I&parts=N, one of N parts
//	GET, POST /.stead/alarms         lists and changes the alarms of all slots that the node serves
//	/.stead/keys/…                   lists and changes keys, for the control API; see keyRoutes
//
// All but the first are for operators. Checks, reading or replacing a state, and all that concerns alarms, require the header Stead-Actor, which
// names the operator. Proxies remove that header, so such a request cannot come from a client. If a request for a path below /.stead/alarms has a
// sharding key, it is one of a client for the alarms of that key.
func (n *Node) Internal() http.Handler {
	peers := &peerAcceptor{slots: n.slots, responder: n.responder, logger: n.logger}
	slots := &slotRoutes{
		slots: n.slots, life: n.life, responder: n.responder, logger: n.logger,
		aroundRestore: n.config.AroundRestore, beforeRestore: n.config.BeforeRestore,
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+peer.Path, peers.accept)
	mux.HandleFunc("GET /.stead/slots", forOperators(slots.serveSlots))
	mux.HandleFunc("GET /.stead/slots/{slot}/digest", forOperators(slots.slotHandler(serveDigest)))
	mux.HandleFunc("GET /.stead/slots/{slot}/state", forActors(slots.slotHandler(slots.serveState)))
	mux.HandleFunc("PUT /.stead/slots/{slot}/state", forActors(slots.slotHandler(slots.restoreState)))
	mux.HandleFunc("POST /.stead/slots/{slot}/check", forActors(slots.slotHandler(checkState)))
	mux.HandleFunc("POST /.stead/slots/{slot}/compare", forActors(slots.checkHandler(slots.checkSlot)))
	mux.HandleFunc("POST /.stead/check", forActors(slots.checkHandler(slots.checkFiles)))
	mux.HandleFunc("GET "+api.AlarmsPath, forActors(n.alarms.ServeList))
	mux.HandleFunc("POST "+api.AlarmsPath, forActors(n.alarms.ServeAction))
	for _, route := range n.keyRoutes() {
		mux.Handle(route.Method+" "+api.NodeKeysPath+route.Name, keyHandler(route, n.logger))
	}
	clients := n.guard.around(n.alarms.ForClients(withGuardedKey))
	if n.config.kind() != api.KindKV {
		clients = withoutVisitors(clients)
	}
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		api.NewProblem(api.CodeNotFound, "%s %s is not served here", api.Truncate(r.Method), api.Truncate(r.URL.Path)).WriteTo(w)
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(api.HeaderKey) != "" && (r.URL.Path == api.AlarmsPath || strings.HasPrefix(r.URL.Path, api.AlarmsPath+"/")) {
			clients.ServeHTTP(w, r)
			return
		}
		if !n.RefuseWrongNode(w, r) {
			mux.ServeHTTP(w, r)
		}
	})
}

func withoutVisitors(alarms http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(api.HeaderVisitor) != "" {
			api.NewProblem(api.CodeForbidden, "clients cannot use the alarms of this service").
				WithNext("an operator can allow that: stead proxy --refuse-alarms=false").WriteTo(w)
			return
		}
		alarms.ServeHTTP(w, r)
	})
}

// forOperators refuses requests that came through a proxy and, with TLS, those of everyone but operators.
func forOperators(next http.HandlerFunc) http.HandlerFunc {
	return forRoles([]transport.Role{transport.RoleOperator}, next)
}

func forRoles(roles []transport.Role, next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(api.HeaderKey) != "" || r.TLS != nil && !slices.ContainsFunc(roles, func(role transport.Role) bool { return hasRole(r, role) }) {
			api.NewProblem(api.CodeForbidden, "%s is only for operators who connect to the node directly", api.Truncate(r.URL.Path)).WriteTo(w)
			return
		}
		next(w, r)
	}
}

// forActors is forOperators for requests that also have to name the operator.
func forActors(next http.HandlerFunc) http.HandlerFunc { return forOperators(withActor(next)) }

func withActor(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(api.HeaderActor) == "" {
			api.NewProblem(api.CodeForbidden, "the request does not name the operator").WithNext("add the header %s", api.HeaderActor).WriteTo(w)
			return
		}
		next(w, r)
	}
}

// OperatorHandler returns a handler for requests of operators who connect to the node directly and name themselves in the header
// Stead-Actor. It refuses all others, in particular those of clients. A request may take as long as it needs, but neither its body
// nor its response may stall. It is for services that add paths of their own below InternalPrefix.
func OperatorHandler(next http.HandlerFunc) http.Handler { return forActors(withoutStalls(next)) }

func withoutStalls(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		limits := http.NewResponseController(w)
		r.Body = struct {
			io.Reader
			io.Closer
		}{&stallReader{Reader: r.Body, limits: limits}, r.Body}
		next(&stallWriter{ResponseWriter: w, limits: limits}, r)
	}
}

// hasRole reports whether the caller's certificate has the role.
func hasRole(r *http.Request, role transport.Role) bool {
	caller, known := transport.PeerIdentity(r.TLS)
	return known && caller.Role == role
}

// stallWriter has a deadline for each write instead of one for the whole response: a slot may be large, but a client
// may not stall.
type stallWriter struct {
	http.ResponseWriter
	limits *http.ResponseController
	begun  bool
}

// Write writes a part of the state.
func (s *stallWriter) Write(part []byte) (int, error) {
	_ = s.limits.SetWriteDeadline(time.Now().Add(stallTimeout)) // the server of a test may not support it
	return s.ResponseWriter.Write(part)
}

// Unwrap lets http.ResponseController reach the connection.
func (s *stallWriter) Unwrap() http.ResponseWriter { return s.ResponseWriter }

// stallReader has a deadline for each read instead of one for the whole request.
type stallReader struct {
	io.Reader
	limits *http.ResponseController
}

// Read reads a part of the state.
func (s *stallReader) Read(part []byte) (int, error) {
	_ = s.limits.SetReadDeadline(time.Now().Add(stallTimeout))
	_ = s.limits.SetWriteDeadline(time.Now().Add(2 * stallTimeout)) // of the response that follows
	n, err := s.Reader.Read(part)
	if errors.Is(err, io.EOF) {
		// The server goes on reading, to notice if the client disconnects. At a deadline it would cancel the request.
		_ = s.limits.SetReadDeadline(time.Time{})
	} else if err != nil {
		err = fmt.Errorf("the body is incomplete: %v", err) // not %w: it must not count as any kind of EOF
	}
	return n, err
}
