// Package nodeapi serves the paths below /.stead/, which a node keeps for operators, members and other nodes, and decides who may call
// them. The routes about keys and alarms come from the packages of those features.
package nodeapi

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/endpoint"
	"github.com/stead-io/stead/nodesvc/internal/keys/keyalarms"
	"github.com/stead-io/stead/nodesvc/internal/node/guard"
	"github.com/stead-io/stead/nodesvc/internal/node/lifecycle"
	"github.com/stead-io/stead/nodesvc/internal/node/nodeslots"
	"github.com/stead-io/stead/nodesvc/internal/replication/peer"
)

// Routes serves the paths that a node with a Service keeps for other nodes and for operators.
type Routes struct {
	Slots     *nodeslots.Slots
	Life      *lifecycle.Lifecycle
	Guard     *guard.Guard
	Responder *guard.Responder
	Logger    *slog.Logger

	Alarms         *keyalarms.Alarms
	AllowsVisitors bool                       // clients may use the alarms of their keys
	KeyRoutes      func() []endpoint.KeyRoute // the requests about keys

	AroundRestore func(context.Context, api.Slot, func() error) error // see node.Hooks
	BeforeRestore func(context.Context, api.Slot, io.Reader) error
}

// Handler returns the handler of the paths below api.ReservedPrefix. The node's Guard calls it; only a service that passes requests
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
//	/.stead/keys/…                   lists and changes keys, for the control API; see KeyRoutes
//
// All but the first are for operators. Checks, reading or replacing a state, and all that concerns alarms, require the header Stead-Actor, which
// names the operator. Proxies remove that header, so such a request cannot come from a client. If a request for a path below /.stead/alarms has a
// sharding key, it is one of a client for the alarms of that key.
func (s *Routes) Handler() http.Handler {
	peers := &peerAcceptor{slots: s.Slots, responder: s.Responder, logger: s.Logger}
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+peer.Path, peers.accept)
	mux.HandleFunc("GET /.stead/slots", forOperators(s.serveSlots))
	mux.HandleFunc("GET /.stead/slots/{slot}/digest", forOperators(s.slotHandler(serveDigest)))
	mux.HandleFunc("GET /.stead/slots/{slot}/state", forActors(s.slotHandler(s.serveState)))
	mux.HandleFunc("PUT /.stead/slots/{slot}/state", forActors(s.slotHandler(s.restoreState)))
	mux.HandleFunc("POST /.stead/slots/{slot}/check", forActors(s.slotHandler(checkState)))
	mux.HandleFunc("POST /.stead/slots/{slot}/compare", forActors(s.checkHandler(s.checkSlot)))
	mux.HandleFunc("POST /.stead/check", forActors(s.checkHandler(s.checkFiles)))
	mux.HandleFunc("GET "+api.AlarmsPath, forActors(s.Alarms.ServeList))
	mux.HandleFunc("POST "+api.AlarmsPath, forActors(s.Alarms.ServeAction))
	for _, route := range s.KeyRoutes() {
		mux.Handle(route.Method+" "+api.NodeKeysPath+route.Name, keyHandler(route, s.Logger))
	}
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		api.NewProblem(api.CodeNotFound, "%s %s is not served here", api.Truncate(r.Method), api.Truncate(r.URL.Path)).WriteTo(w)
	})
	return s.Protect(mux)
}

// Protect returns a handler for all paths below api.ReservedPrefix. Visitors get only the alarms of their keys from it. It passes the
// requests of operators, members and other nodes to own. A node that adds paths to those of Handler calls it for all of them.
func (s *Routes) Protect(own http.Handler) http.Handler {
	clients := s.Guard.Around(s.Alarms.ForClients(withGuardedKey))
	if !s.AllowsVisitors {
		clients = withoutVisitors(clients)
	}
	own = s.Guard.Private(own)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		isForAlarms := r.URL.Path == api.AlarmsPath || strings.HasPrefix(r.URL.Path, api.AlarmsPath+"/")
		if isForAlarms && r.Header.Get(api.HeaderKey) != "" {
			clients.ServeHTTP(w, r)
			return
		}
		own.ServeHTTP(w, r)
	})
}
