package forward

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/stead-io/stead/dataplane/internal/ports"
	"github.com/stead-io/stead/internal/http/forwarded"
	"github.com/stead-io/stead/internal/http/wire"
)

// ForwardingConfig configures which headers about clients, proxies and request ids the proxy adds, and from whom it
// accepts them.
//
// X-Forwarded-For has the addresses that trusted proxies have listed, followed by the address from which the request came. The client's
// address is the last one there that is not a trusted proxy's. X-Forwarded-Proto and -Host have the scheme and Host as the first trusted
// proxy received them. The other forwarding headers of a trusted proxy are passed on, unless they are malformed.
//
// X-Request-Id has 32 random hex digits, or a trusted proxy's id, if that has up to 128 characters of A-Za-z0-9 and -_.:/+=@~. Via is
// "1.1 stead-" and 16 random hex digits in a request, and "1.1 stead" in a response. A peer that is not trusted gets 400 for a PROXY
// header.
type ForwardingConfig struct {
	// TrustedProxies are the networks of the proxies in front of this one. Their X-Forwarded-*, Forwarded and
	// X-Request-Id fields are forwarded. Those of all other clients are dropped, whatever is set below.
	TrustedProxies forwarded.Networks
	// XForwarded adds X-Forwarded-For, -Proto and -Host to requests.
	XForwarded bool
	// Forwarded adds Forwarded (RFC 7239) to requests.
	Forwarded bool
	// RequestID adds X-Request-Id to requests and responses, with a generated id unless a trusted proxy sent one. If it is
	// false, the field is forwarded like any other.
	RequestID bool
	// Via is the proxy's name in Via (RFC 9110, section 7.6.3), on requests and responses. Empty: the proxy adds none.
	Via string
	// ProxyProtocol requires connections from TrustedProxies to begin with a PROXY header (version 1 or 2), which names the
	// client; connections without one are closed. Other connections must not have one.
	ProxyProtocol bool
}

// NewForwardingConfig returns the defaults.
func NewForwardingConfig() ForwardingConfig {
	return ForwardingConfig{XForwarded: true, RequestID: true, Via: viaDefault}
}

// Validate returns the first error in the configuration.
func (c ForwardingConfig) Validate() error {
	if c.Via != "" && !wire.IsToken([]byte(c.Via)) {
		return fmt.Errorf("%q is not a valid name for Via: it must consist of letters, digits and -._~", c.Via)
	}
	if c.ProxyProtocol && len(c.TrustedProxies) == 0 {
		return errors.New("the PROXY protocol is accepted from trusted proxies only, and none are configured")
	}
	return nil
}

// forwardingPolicy is what ForwardingConfig means for the headers of all requests.
type forwardingPolicy struct {
	config              ForwardingConfig
	fields              forwarded.Headers
	replaced            [2]wire.Kinds // fields of requests: from untrusted clients, and from trusted proxies
	replacedInResponses wire.Kinds
	loopMark            []byte    // this process's name in Via towards nodes; no other process has it; nil: none
	via                 [3]string // lines for requests, by the client's version: HTTP/1.0, HTTP/1.1, HTTP/2
	viaClient           [3]string // lines for responses, by the node's version
}

func newForwardingPolicy(config ForwardingConfig) forwardingPolicy {
	p := forwardingPolicy{config: config, fields: forwarded.Headers{X: config.XForwarded, Forwarded: config.Forwarded}}
	if config.RequestID {
		p.replacedInResponses = wire.KindsOf(wire.RequestID)
	}
	for i, trusted := range []bool{false, true} {
		p.replaced[i] = p.fields.Stripped(trusted) | p.replacedInResponses
	}
	if config.Via != "" {
		name := config.Via + "-" + randomMark()
		p.loopMark = []byte(name)
		p.via, p.viaClient = viaLines(name), viaLines(config.Via)
	}
	return p
}

// forwardingInfo is what the proxy adds to one request about its client and route.
type forwardingInfo struct {
	peer     forwarded.Peer
	id       []byte // nil: none
	idBuffer [RequestIDMax]byte
	lines    []byte // header lines for the node
	fixed    int    // lines[:fixed] are the same in every attempt
}

func (c *clientRequest) initForwarding() {
	f, config := &c.forwarding, &c.handler.forwarding.config
	f.lines, f.fixed = f.lines[:0], 0
	f.peer = forwarded.Peer{Addr: ports.AddressOf(c.conn.RemoteAddr())}
	f.peer.Trusted = config.TrustedProxies.Contain(f.peer.Addr)
	f.peer.Secure = c.conn.IsTLS()
	if f.id = nil; config.RequestID && !(f.peer.Trusted && c.conn.Fault() == nil && f.acceptID(&c.head.Head)) {
		f.generateID()
	}
}

// clientAddr returns the address of the client, according to the trusted proxies in front of this one.
func (c *clientRequest) clientAddr() netip.Addr {
	return c.handler.forwarding.fields.ClientAddr(&c.head.Head, c.forwarding.peer, c.handler.forwarding.config.TrustedProxies)
}

// setForwardingHeaders sets the header lines about client, proxies and trace for the next attempt. Only those about the
// trace differ between attempts.
func (d *delivery) setForwardingHeaders() {
	f, policy := &d.client.forwarding, &d.handler.forwarding
	if len(f.lines) == 0 {
		f.lines = policy.fields.Append(f.lines, d.client.head, f.peer)
		f.lines = append(f.lines, policy.via[d.client.requestVersion()]...)
		f.lines = appendRequestID(f.lines, f.id)
		f.lines = d.direct.appendHeader(f.lines)
		f.lines = d.route.appendVisitor(f.lines)
		f.fixed = len(f.lines)
	}
	var replaced wire.Kinds
	f.lines, replaced = d.trace.appendHeader(f.lines[:f.fixed])
	if f.peer.Trusted {
		replaced |= policy.replaced[1]
	} else {
		replaced |= policy.replaced[0]
	}
	d.route.headers.Forwarding, d.route.headers.Replaced = f.lines, replaced
}
