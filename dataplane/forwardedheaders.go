package dataplane

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"

	"github.com/stead-io/stead/api/wire"
	"github.com/stead-io/stead/dataplane/forwarded"
)

// ViaDefault is the default name of a proxy in Via. To clients, all proxies of a fleet have the same name.
const ViaDefault = "stead"

const (
	requestIDBytes = 16  // random bytes of a generated request id, which is hexadecimal
	requestIDMax   = 128 // characters of an accepted one
)

const headerRequestID = "X-Request-Id: "

// ForwardingConfig configures which headers about clients, proxies and request ids the proxy adds, and from whom it
// accepts them.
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

func newForwardingConfig() ForwardingConfig {
	return ForwardingConfig{XForwarded: true, RequestID: true, Via: ViaDefault}
}

func (c ForwardingConfig) validate() error {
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

// randomMark returns text that no other process has.
func randomMark() string {
	var random [8]byte
	binary.NativeEndian.PutUint64(random[:], rand.Uint64())
	return hex.EncodeToString(random[:])
}

// viaHTTP2 is the index of HTTP/2 in lines for Via. HTTP/1.x has index x.
const viaHTTP2 = 2

func viaLines(name string) [3]string {
	return [3]string{"Via: 1.0 " + name + "\r\n", "Via: 1.1 " + name + "\r\n", "Via: 2 " + name + "\r\n"}
}

// forwardingInfo is what the proxy adds to one request about its client and route.
type forwardingInfo struct {
	peer     forwarded.Peer
	id       []byte // nil: none
	idBuffer [requestIDMax]byte
	lines    []byte // header lines for the node
	fixed    int    // lines[:fixed] are the same in every attempt
}

func (x *exchange) initForwarding() {
	f, config := &x.forwarding, &x.proxy.forwarding.config
	f.lines, f.fixed = f.lines[:0], 0
	f.peer = forwarded.Peer{Addr: addressOf(x.conn.RemoteAddr())}
	f.peer.Trusted = config.TrustedProxies.Contain(f.peer.Addr)
	f.peer.Secure = x.conn.IsTLS()
	if f.id = nil; config.RequestID && !(f.peer.Trusted && x.conn.Fault() == nil && f.acceptID(&x.head.Head)) {
		f.generateID()
	}
}

// addressOf returns the IP address without port and zone.
func addressOf(addr net.Addr) netip.Addr {
	if tcp, ok := addr.(*net.TCPAddr); ok {
		return tcp.AddrPort().Addr().Unmap().WithZone("")
	}
	return netip.Addr{}
}

// acceptID takes the request id from a trusted proxy's request, or returns false if there is no single valid one.
func (f *forwardingInfo) acceptID(head *wire.Head) bool {
	var id []byte
	for i := range head.Fields {
		if field := &head.Fields[i]; field.Kind == wire.RequestID && !head.HopByHop(field) {
			if id != nil {
				return false
			}
			id = field.Value
		}
	}
	if !isRequestID(id) {
		return false
	}
	f.id = f.idBuffer[:copy(f.idBuffer[:], id)]
	return true
}

func (f *forwardingInfo) generateID() {
	var random [requestIDBytes]byte
	binary.NativeEndian.PutUint64(random[:8], rand.Uint64())
	binary.NativeEndian.PutUint64(random[8:], rand.Uint64())
	f.id = f.idBuffer[:hex.Encode(f.idBuffer[:], random[:])]
}

// isRequestID accepts characters that need no quoting in logs, URLs and shells.
func isRequestID(text []byte) bool {
	for _, c := range text {
		letterOrDigit := '0' <= c && c <= '9' || 'a' <= c|0x20 && c|0x20 <= 'z'
		if !letterOrDigit && c != '-' && c != '_' && c != '.' && c != ':' && c != '/' && c != '+' && c != '=' && c != '@' && c != '~' {
			return false
		}
	}
	return 0 < len(text) && len(text) <= requestIDMax
}

func appendRequestID(dst, id []byte) []byte {
	if id == nil {
		return dst
	}
	return append(append(append(dst, headerRequestID...), id...), "\r\n"...)
}

// clientAddr returns the address of the client, according to the trusted proxies in front of this one.
func (x *exchange) clientAddr() netip.Addr {
	return x.proxy.forwarding.fields.ClientAddr(&x.head.Head, x.forwarding.peer, x.proxy.forwarding.config.TrustedProxies)
}

// isLoop reports whether Via shows that the request has passed through this process before.
func (p *forwardingPolicy) isLoop(head *wire.Head) bool {
	if p.loopMark == nil {
		return false
	}
	for i := range head.Fields {
		if field := &head.Fields[i]; field.Kind == wire.Via && bytes.Contains(field.Value, p.loopMark) {
			return true
		}
	}
	return false
}

// setForwardingHeaders sets the header lines about client, proxies and trace for the next attempt. Only those about the
// trace differ between attempts.
func (x *exchange) setForwardingHeaders() {
	f, policy := &x.forwarding, &x.proxy.forwarding
	if len(f.lines) == 0 {
		f.lines = policy.fields.Append(f.lines, x.head, f.peer)
		f.lines = append(f.lines, policy.via[x.requestVersion()]...)
		f.lines = appendRequestID(f.lines, f.id)
		f.lines = x.direct.appendHeader(f.lines)
		f.fixed = len(f.lines)
	}
	var replaced wire.Kinds
	f.lines, replaced = x.trace.appendHeader(f.lines[:f.fixed])
	if f.peer.Trusted {
		replaced |= policy.replaced[1]
	} else {
		replaced |= policy.replaced[0]
	}
	x.routeHeaders.Forwarding, x.routeHeaders.Replaced = f.lines, replaced
}

// requestVersion returns the index of the client's version of HTTP in lines for Via.
func (x *exchange) requestVersion() int {
	if x.conn.HTTP2() {
		return viaHTTP2
	}
	return x.head.Minor
}

// responseVersion returns the index of the node's version of HTTP in lines for Via.
func (x *exchange) responseVersion(head *wire.Response) int {
	if x.overH2C() {
		return viaHTTP2
	}
	return head.Minor
}
