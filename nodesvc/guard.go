package nodesvc

import (
	"context"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/direct/public"
	"github.com/stead-io/stead/nodesvc/internal/node/guard"
)

// InternalPrefix is the prefix of the paths that a node with a Service keeps for other nodes and for operators.
const InternalPrefix = api.ReservedPrefix

// Guard returns a handler that calls next only while this node is the primary of the slot of the request's key. In
// next, KeyOf, SlotOf and RouteOf return what the guard has found out about the request.
//
// Guard responds to all other requests itself. If another node holds the slot, the status is 421 and the headers name
// that node; the request has changed nothing, and its body has not been read. While a slot is being handed over to
// this node, its requests wait for up to Config.ParkWait. A request that arrives after its proxy has stopped waiting for the
// response gets 421 too, and so does one for a node that had this node's address before.
// Guard also enforces the limits of keys, and lets keys take turns while next is saturated. It removes the headers Stead-Alarm,
// Stead-Alarm-Attempt and Stead-Job, so no caller can pass for an alarm or a job. A web page of another site that sends its request to the
// node, and not to a proxy, gets 403.
//
// Every response carries the epoch of the slot in the header Stead-Epoch, except a 421 that next writes itself, and what
// next writes to a hijacked connection. On a node with a Service, the guard also serves the paths below InternalPrefix.
//
// The http.ResponseWriter that next gets implements http.Flusher and http.Hijacker if that of the server does. With
// net/http, the latter is the case for HTTP/1.1, but not for HTTP/2. Over stead-mux there is no Hijacker either, but
// proxies send every request with the header Upgrade over HTTP/1.1.
//
// Unless [Node.HandleAlarms] names another one, the handler of the first call also gets the requests of alarms.
func (n *Node) Guard(next http.Handler) http.Handler { return n.node.Guard(next) }

// Private returns a handler for routes that are only for those who connect to the node directly, such as its metrics. It responds with
// 403 to every request that a proxy or a client library has routed, and to web pages of other sites. Put it beside [Node.Guard]:
//
//	mux.Handle("/", node.Guard(service))
//	mux.Handle("GET /metrics", node.Private(metrics))
func (n *Node) Private(next http.Handler) http.Handler { return n.node.Requests.Private(next) }

// Route is what the guard has found out about a request.
type Route struct {
	Key   []byte // the sharding key
	Hash  uint64 // of the key; its highest bits are the slot
	Slot  api.Slot
	Epoch api.Epoch // of the slot while this node serves the request
}

// RouteOf returns the route of a guarded request. ok is false if the request has no sharding key: a browser's preflight, a
// purge of caches, or any request in a cluster with no_key=any.
func RouteOf(ctx context.Context) (route Route, ok bool) {
	found, ok := guard.RouteOf(ctx)
	return Route(found), ok
}

// KeyOf returns the sharding key of a guarded request, or nil if it has none.
func KeyOf(ctx context.Context) []byte { return guard.KeyOf(ctx) }

// SlotOf returns the slot of a guarded request. ok is false if the request has no sharding key.
func SlotOf(ctx context.Context) (slot api.Slot, ok bool) { return guard.SlotOf(ctx) }

// WriteError writes the response for an error of Update, Read or HoldSlot.
//
//   - If the slot has moved to another node and nothing of the request was appended, it redirects the request to that
//     node (421).
//   - If something was appended before the slot moved, the outcome of the whole request is unknown (503
//     outcome_unknown). No proxy repeats the request, so a handler that calls Update twice never has its first update
//     applied again.
//   - Other problems are written as they are.
//   - An error of [Errorf] becomes a response with its status and its text.
//   - Any other error is a fault of the service. It is logged, and the client gets 500.
func WriteError(w http.ResponseWriter, r *http.Request, err error) { guard.WriteError(w, r, err) }

// AllowRepeat says that a guarded request may be repeated although updates were made with its context so far: they were not its own, or
// it is idempotent. WriteError can then redirect it.
func AllowRepeat(r *http.Request) { guard.AllowRepeat(r) }

// ServePublic begins to serve clients at Config.PublicListen. The handler is the one that proxies reach, with [Node.Guard]. ServePublic
// does nothing if there is no such address. Close ends it.
func (n *Node) ServePublic(handler http.Handler) { n.node.ServePublic(handler) }

// ErrDirectTransfer is what a handler gets when it writes the body of a response that the client will get directly from the node, with
// another request: see [Node.ServePublic]. Nothing more needs to be written, and the handler should return.
var ErrDirectTransfer = public.ErrDirectTransfer
