package tracing

import (
	"cmp"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	common "go.opentelemetry.io/proto/slim/otlp/common/v1"
	otlp "go.opentelemetry.io/proto/slim/otlp/trace/v1"

	"github.com/stead-io/stead/api"
)

// Request describes a request through a proxy. It becomes a server span, and a client span for each attempt to send it to a
// node. Unknown fields are empty. Text from a client or node must have passed ValidUTF8.
//
// Spans follow the semantic conventions for HTTP, and also have these attributes:
//
//	service.instance.id                  the proxy's id
//	stead.service                        the service that got the request, if the cluster has several
//	stead.node, stead.slot, stead.epoch  where the request was sent
//	stead.request_id                     X-Request-Id
//	stead.problem                        the error code, if the proxy generated the response
//	stead.repeats                        how often an attempt was repeated because a connection had been closed
//	stead.tunnel.protocol                in the span "tunnel" of a WebSocket or another upgrade: its protocol
//	stead.tunnel.ending                  why the tunnel ended, if neither side closed it
//
// The error.type of an attempt is not_connected, not_answered, node_down, broken (a malformed head), timeout, cut, client_failed (a faulty
// body) or client_gone.
type Request struct {
	Parent, Own  Context // Parent is invalid if the trace began in this proxy
	Began, Ended time.Time

	ID        string // X-Request-Id
	Method    string // empty: the client sent no valid request
	Minor     int    // version HTTP/1.Minor
	HTTP2     bool
	Secure    bool // the client uses TLS
	Host      string
	Path      string // keys are masked
	UserAgent string
	Client    netip.Addr
	Peer      netip.AddrPort

	Status   int    // 0: there was no response
	Problem  string // the problem code if the proxy generated the response
	Cut      bool   // the response was cut short
	At       Route  // of the last attempt
	Attempts []Attempt
}

// Route is where a request is sent.
type Route struct {
	Service string
	Node    api.NodeID
	HasKey  bool // and therefore a slot and an epoch
	Slot    api.Slot
	Epoch   api.Epoch
}

// Attempt is one attempt to send a request to a node.
type Attempt struct {
	Span         SpanID
	Began, Ended time.Time
	At           Route
	Address      string // host:port of the node
	Secure       bool   // TLS
	Status       int    // 0: there was no response
	Fault        string // why the response is missing or incomplete
	Repeats      int    // how often the transport sent the request again, over a new connection
}

// Tunnel describes a connection that changed protocols. Its span is a child of the request's.
type Tunnel struct {
	Request, Own Context
	Began, Ended time.Time
	ID           string
	Protocol     string
	At           Route
	Ending       string // why the proxy closed it; empty if client or node did
}

// textMax is the longest text in a span, in bytes.
const textMax = 1 << 10

// ValidUTF8 returns data from a client or node as text for a span: cut to textMax, with invalid bytes replaced. A collector
// rejects a whole batch if any text in it is not UTF-8.
func ValidUTF8(data []byte) string {
	return strings.ToValidUTF8(string(data[:min(len(data), textMax)]), "\uFFFD")
}

// Attributes that OpenTelemetry does not define.
const (
	keyService   = "stead.service"
	keyNode      = "stead.node"
	keySlot      = "stead.slot"
	keyEpoch     = "stead.epoch"
	keyProblem   = "stead.problem"
	keyRequestID = "stead.request_id"
	keyRepeats   = "stead.repeats"
	keyProtocol  = "stead.tunnel.protocol"
	keyEnding    = "stead.tunnel.ending"
)

// FaultCut is the fault of an attempt whose response was cut short.
const FaultCut = "cut"

// attributes are a span's attributes. Its methods leave out unknown values.
type attributes []*common.KeyValue

func (a *attributes) text(key, value string) {
	if value != "" {
		a.anyText(key, value)
	}
}

// anyText also adds an empty value. Protobuf cannot encode a text that is not UTF-8.
func (a *attributes) anyText(key, value string) {
	text := &common.AnyValue_StringValue{StringValue: strings.ToValidUTF8(value, "\uFFFD")}
	*a = append(*a, &common.KeyValue{Key: key, Value: &common.AnyValue{Value: text}})
}

func (a *attributes) number(key string, value int) {
	if value != 0 {
		a.anyNumber(key, int64(value))
	}
}

// anyNumber also adds 0.
func (a *attributes) anyNumber(key string, value int64) {
	*a = append(*a, &common.KeyValue{Key: key, Value: &common.AnyValue{Value: &common.AnyValue_IntValue{IntValue: value}}})
}

func (a *attributes) route(at Route) {
	a.text(keyService, at.Service)
	a.text(keyNode, string(at.Node))
	if at.HasKey {
		a.anyNumber(keySlot, int64(at.Slot))
		a.anyNumber(keyEpoch, int64(at.Epoch))
	}
}

// server adds host and port of an authority, which may have no port.
func (a *attributes) server(authority string, secure bool) {
	host, port, err := net.SplitHostPort(authority)
	if err != nil {
		host, port = strings.Trim(authority, "[]"), "80"
		if secure {
			port = "443"
		}
	}
	a.text("server.address", host)
	if number, err := strconv.ParseUint(port, 10, 16); err == nil && host != "" {
		a.number("server.port", int(number))
	}
}

func scheme(secure bool) string {
	if secure {
		return "https"
	}
	return "http"
}

// methods are those that may be in the names of spans. Clients could send any number of others.
var methods = map[string]bool{
	"GET": true, "HEAD": true, "POST": true, "PUT": true, "DELETE": true,
	"CONNECT": true, "OPTIONS": true, "TRACE": true, "PATCH": true, "QUERY": true,
}

// method adds the method and returns the span's name (Semantic conventions for HTTP spans, "Name").
func (a *attributes) method(method string) (name string) {
	if methods[method] {
		a.text("http.request.method", method)
		return method
	}
	a.text("http.request.method", "_OTHER")
	a.text("http.request.method_original", method)
	return "HTTP"
}

func (r *Request) spans() int { return 1 + len(r.Attempts) }

func (r *Request) write(e *exporter) {
	all := make(attributes, 0, 20)
	name := all.method(r.Method)
	all.text("url.scheme", scheme(r.Secure))
	all.text("url.path", r.Path)
	switch {
	case r.HTTP2:
		all.text("network.protocol.version", "2")
	case r.Method != "":
		all.text("network.protocol.version", "1."+strconv.Itoa(r.Minor))
	}
	if r.Host != "" {
		all.server(r.Host, r.Secure)
	}
	if r.Client.IsValid() {
		all.text("client.address", r.Client.String())
	}
	if r.Peer.IsValid() {
		all.text("network.peer.address", r.Peer.Addr().String())
		all.number("network.peer.port", int(r.Peer.Port()))
	}
	all.text("user_agent.original", r.UserAgent)
	all.number("http.response.status_code", r.Status)
	all.text(keyProblem, r.Problem)
	all.text(keyRequestID, r.ID)
	all.route(r.At)
	e.add(newSpan(otlp.Span_SPAN_KIND_SERVER, name, r.Parent, r.Own, r.Began, r.Ended), r.fault(), all)
	for i := range r.Attempts {
		r.writeAttempt(e, i)
	}
}

// fault returns why the request failed. A client's mistake (4xx) is not a failure of the server span.
func (r *Request) fault() string {
	switch {
	case r.Status >= 500:
		return cmp.Or(r.Problem, strconv.Itoa(r.Status))
	case r.Cut:
		return FaultCut
	default:
		return ""
	}
}

func (r *Request) writeAttempt(e *exporter, i int) {
	t := &r.Attempts[i]
	all := make(attributes, 0, 16)
	name := all.method(r.Method)
	all.text("url.full", scheme(t.Secure)+"://"+t.Address+r.Path)
	all.server(t.Address, t.Secure)
	all.number("http.response.status_code", t.Status)
	all.number("http.request.resend_count", i)
	all.number(keyRepeats, t.Repeats)
	all.text(keyRequestID, r.ID)
	all.route(t.At)
	fault := t.Fault
	if fault == "" && t.Status >= 400 {
		fault = strconv.Itoa(t.Status)
	}
	e.add(newSpan(otlp.Span_SPAN_KIND_CLIENT, name, r.Own, r.Own.At(t.Span), t.Began, t.Ended), fault, all)
}

func (t *Tunnel) spans() int { return 1 }

func (t *Tunnel) write(e *exporter) {
	all := make(attributes, 0, 8)
	all.text(keyProtocol, t.Protocol)
	all.text(keyEnding, t.Ending)
	all.text(keyRequestID, t.ID)
	all.route(t.At)
	e.add(newSpan(otlp.Span_SPAN_KIND_INTERNAL, "tunnel", t.Request, t.Own, t.Began, t.Ended), "", all)
}
