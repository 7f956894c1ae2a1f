package forward

import (
	"bytes"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/nodeconns"
	"github.com/stead-io/stead/dataplane/internal/ports"
	"github.com/stead-io/stead/dataplane/internal/tracing"
	"github.com/stead-io/stead/internal/http/tunnel"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/http/wire"
)

const headerTraceParent = "traceparent: "

// traceFields are the fields of W3C Trace Context. tracestate has no meaning without traceparent.
var traceFields = wire.KindsOf(wire.TraceParent, wire.TraceState)

// trace is what a request's spans are made of.
type trace struct {
	parent   tracing.Context   // from the request; invalid if it names none
	own      tracing.Context   // of the request's own span; invalid if tracing is off
	attempts []tracing.Attempt // recorded only if the request is sampled
	retries  int               // of the transport, up to the last attempt
}

// begin reads the parent span from the request's head, which is nil if there is none. A nil tracer records nothing, but
// the trace is still forwarded.
func (t *trace) begin(tracer *tracing.Tracer, head *wire.Head) {
	*t = trace{attempts: t.attempts[:0]}
	if head != nil {
		t.parent = parentSpan(head)
	}
	if tracer != nil {
		t.own = tracer.Begin(t.parent)
	}
}

// parentSpan returns the parent span that a request names; if it names several, none is valid.
func parentSpan(head *wire.Head) tracing.Context {
	var value []byte
	for i := range head.Fields {
		if field := &head.Fields[i]; field.Kind == wire.TraceParent && !head.HopByHop(field) {
			if value != nil {
				return tracing.Context{}
			}
			value = field.Value
		}
	}
	parent, _ := tracing.ParseContext(value)
	return parent
}

// appendHeader appends a traceparent for the node, unless the client's is forwarded unchanged, and returns which fields of
// the client it replaces. An invalid trace is not forwarded (W3C Trace Context, section 4.3).
func (t *trace) appendHeader(dst []byte) ([]byte, wire.Kinds) {
	span, replaced := t.own, traceFields
	switch {
	case t.own.Sampled():
		span = t.own.At(t.attempts[len(t.attempts)-1].Span)
		if t.parent.Valid() {
			replaced = wire.KindsOf(wire.TraceParent)
		}
	case t.parent.Valid():
		return dst, 0
	case !t.own.Valid():
		return dst, replaced
	}
	return append(span.Append(append(dst, headerTraceParent...)), "\r\n"...), replaced
}

// beginAttempt records that the request is sent to a node.
func (t *trace) beginAttempt(route tracing.Route, address string, secure bool) {
	if t.own.Sampled() {
		t.attempts = append(t.attempts, tracing.Attempt{Span: tracing.NewSpanID(), Began: time.Now(), At: route, Address: address, Secure: secure})
	}
}

// endAttempt records the response's status, or else why there is none. retries is how often the transport has sent the
// request again, in all attempts.
func (t *trace) endAttempt(status int, failure string, retries int) {
	if !t.own.Sampled() {
		return
	}
	t.endAttemptAt(t.lastAttempt(), status, failure)
	t.attempts[t.lastAttempt()].Repeats, t.retries = retries-t.retries, retries
}

func (t *trace) lastAttempt() int { return len(t.attempts) - 1 }

// endAttemptAt is endAttempt for one of several that run at the same time.
func (t *trace) endAttemptAt(i, status int, failure string) {
	if t.own.Sampled() {
		t.attempts[i].Ended, t.attempts[i].Status, t.attempts[i].Fault = time.Now(), status, failure
	}
}

// beginTunnel begins the span of a tunnel; nil if the request is not sampled.
func (t *trace) beginTunnel(route tracing.Route, protocol string, requestID []byte) *tracing.Tunnel {
	if !t.own.Sampled() {
		return nil
	}
	return &tracing.Tunnel{
		Request: t.own, Own: t.own.At(tracing.NewSpanID()), Began: time.Now(), ID: string(requestID),
		Protocol: tracing.ValidUTF8([]byte(protocol)), At: route,
	}
}

// endSpan ends the tunnel's span, if it has one.
func (c *upgradedConn) endSpan(reason tunnel.CloseReason) {
	if c.span != nil {
		c.span.Ended, c.span.Ending = time.Now(), reason.Reason
	}
}

// failureNames are the values of a span's error.type.
var failureNames = [...]string{
	upstream.NotConnected: "not_connected", upstream.NoResponse: "not_answered", upstream.BadResponse: "broken", upstream.TimedOut: "timeout",
	upstream.ClientFailed: "client_failed", upstream.ClientGone: "client_gone",
	upstream.NodeDown: "node_down",
}

// failureName names a failed attempt in traces; it is empty if the attempt succeeded.
func (d *delivery) failureName(err error) string {
	if err == nil {
		return ""
	}
	stage := nodeconns.FailureStage(err)
	if stage == upstream.ClientFailed && d.client.isAborted() {
		stage = upstream.ClientGone
	}
	return failureNames[stage]
}

func (r *route) forTrace() tracing.Route {
	return tracing.Route{Service: r.client.to.service(), Node: r.node.ID, HasKey: r.headers.Key != nil, Slot: r.headers.Slot, Epoch: r.headers.Epoch}
}

// exportSpans exports the spans of a request that has ended.
func (x *exchange) exportSpans(duration time.Duration) {
	r := &tracing.Request{
		Parent: x.trace.parent, Own: x.trace.own, Began: x.client.started, Ended: x.client.started.Add(duration), ID: string(x.client.forwarding.id),
		Secure: x.client.forwarding.peer.Secure, Client: x.client.forwarding.peer.Addr, Peer: peerAddr(x.client.conn.RemoteAddr()),
		Status: x.response.status, Problem: x.response.problem, Cut: x.response.cutShort, At: x.route.forTrace(), Attempts: slices.Clone(x.trace.attempts),
	}
	if last := len(r.Attempts) - 1; last >= 0 && r.Problem == "" { // its response was relayed, at least in part
		r.Attempts[last].Ended = r.Ended
		if r.Cut {
			r.Attempts[last].Fault = tracing.FaultCut
		}
	}
	if x.client.hasHead() {
		r.Client, r.Method, r.Minor = x.client.clientAddr(), tracing.ValidUTF8(x.client.head.Method), x.client.head.Minor
		r.HTTP2 = x.client.conn.HTTP2()
		r.UserAgent = tracing.ValidUTF8(otherField(&x.client.head.Head, "User-Agent"))
		r.Host, r.Path = x.maskedURL()
	}
	x.handler.Tracer.Request(r)
}

// maskedURL returns host and path for a span, without the key and without the query, which may be confidential. Both are
// empty as long as no key rules are known.
func (x *exchange) maskedURL() (host, path string) {
	ring := x.route.ring
	if ring == nil {
		ring = x.handler.Routes.Ring()
	}
	if ring == nil || x.client.to.mayHaveOtherKey() {
		return "", ""
	}
	out := x.route.appendTarget(x.response.out[:0], false) // the response has been sent: its buffer is free
	x.response.out = out[:0]
	if masked, _, _ := bytes.Cut(out, []byte{'?'}); len(masked) > 0 && (masked[0] == '/' || masked[0] == '*') {
		path = tracing.ValidUTF8(masked)
	}
	if !slices.ContainsFunc(ring.Rules, func(rule api.KeyRule) bool { return rule.Source == api.KeyFromHost }) {
		host = tracing.ValidUTF8(x.client.head.Host)
	}
	return host, path
}

func peerAddr(addr net.Addr) netip.AddrPort {
	tcp, ok := addr.(*net.TCPAddr)
	if !ok {
		return netip.AddrPort{}
	}
	return netip.AddrPortFrom(ports.AddressOf(addr), uint16(tcp.Port))
}
