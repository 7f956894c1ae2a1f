package forward

import (
	"time"

	"github.com/stead-io/stead/dataplane/internal/hosttable"
	"github.com/stead-io/stead/dataplane/internal/inbound"
	"github.com/stead-io/stead/internal/http/upstream"
)

// exchange is one request and its response: the request is admitted, routed to a node and sent there, and the response is
// relayed. Each step has a part that owns its state, and points only to the parts of earlier steps, to the response and to the trace.
// Exchanges are reused for other requests.
type exchange struct {
	handler  *Handler
	client   clientRequest
	host     listedHost
	route    route
	delivery delivery
	response responseWriter
	trace    trace

	extra    []byte        // header lines that are added to the response
	upgraded *upgradedConn // set if the node switched protocols
}

// bufferKeepMax is the capacity, in bytes, up to which buffers are kept for the next request.
const bufferKeepMax = 96 << 10

// newExchange connects the parts of an exchange, once for all of its requests.
func newExchange(h *Handler) *exchange {
	x := &exchange{handler: h, client: clientRequest{handler: h}}
	x.host = listedHost{handler: h, client: &x.client, response: &x.response}
	x.route = route{handler: h, client: &x.client, host: &x.host}
	x.delivery = delivery{handler: h, client: &x.client, route: &x.route, response: &x.response, trace: &x.trace}
	return x
}

// begin prepares the exchange for the current request of a connection.
func (x *exchange) begin(conn *inbound.Conn, to dispatch) {
	c := &x.client
	c.conn, c.head, c.to, c.started = conn, conn.Head(), to, time.Now()
	c.initForwarding()
	x.response.begin(x.handler, c, &x.route)
	if c.hasHead() {
		x.host.find()
		x.response.added = c.recognizeReturn()
		x.trace.begin(x.handler.Tracer, &c.head.Head)
	} else {
		x.trace.begin(x.handler.Tracer, nil)
	}
}

// end makes the exchange available for other requests.
func (x *exchange) end() {
	if x.response.attempt.closer != nil { // the handler has panicked
		_ = x.response.CloseOnCancel(nil)
	}
	x.delivery.end()
	x.route.end()
	x.host.table, x.host.match = nil, hosttable.Match{}
	x.client.end()
	x.upgraded = nil
	x.response = responseWriter{out: reuseBuffer(x.response.out)}
	x.handler.exchanges.Put(x)
}

func reuseBuffer(buffer []byte) []byte {
	if cap(buffer) > bufferKeepMax {
		return nil
	}
	return buffer[:0]
}

// relay forwards the node's response to the client, and completes an upgrade.
func (x *exchange) relay(response upstream.Response) {
	head := response.Head()
	status := head.Status
	if x.client.head.IsSafe() {
		x.route.endAtCache()
	}
	if isEventStream(head) {
		x.delivery.allowQuietEvents(response)
		defer x.endWithSlot()()
	}
	x.route.protectStickyCookie(head)
	x.route.watchIssuedIDs(head)
	x.extra = x.client.appendForReturn(x.route.appendExtra(x.extra[:0]), head)
	via := x.handler.forwarding.viaClient[x.route.responseVersion(head)]
	if status != 101 {
		x.response.relay(x.response.withStatus(x.response.withPage(response)), via, x.extra)
		if x.response.bodyError != nil && x.response.attempt.abandoned() {
			x.response.fault = upstream.ErrNodeDown.Error()
		} else if x.response.bodyError != nil {
			x.delivery.recordInvalidResponse(x.response.bodyError)
		}
	} else if !x.upgrade(response, via) {
		return
	}
	x.handler.metrics.countResponse(status)
}
