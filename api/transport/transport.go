package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/resolver"
)

// DialTimeout is the time limit for an attempt to connect, unless the context ends earlier.
const DialTimeout = 3 * time.Second

// Errors of listeners.
var (
	// ErrExposed means that a listener without TLS would be reachable from other machines.
	ErrExposed = errors.New("without TLS only loopback addresses are listened on; --tls-cert protects others, --insecure allows them")
	// ErrNoCertificate means that TLS has a CA, but no certificate to listen with.
	ErrNoCertificate = errors.New("TLS needs a certificate to listen with, not only a CA")
)

// errUnencrypted is returned for http:// URLs if TLS is configured.
var errUnencrypted = errors.New("this process uses TLS only; http:// URLs are rejected")

// Security configures how connections and listeners are protected. The zero value allows only unencrypted listeners on loopback
// addresses.
type Security struct {
	// Insecure allows unencrypted listeners on any address. Everyone who can reach such an address controls the cluster.
	Insecure bool
	// TLS encrypts all connections and verifies the peers. Nil means that connections are unencrypted.
	TLS *TLS
	// Certificate encrypts the connections of a listener for clients that have no certificate of the cluster. It is used if
	// TLS is nil, and has no effect on outgoing connections.
	Certificate *Certificate
	// Resolver looks up the names that Dial connects to. Nil means that each connection looks up its name.
	Resolver *resolver.Resolver
	// Dialer, if not nil, makes the connections of Dial, such as through a tunnel. It gets names as they are.
	Dialer Dialer
	// DialWrapper, if not nil, wraps the connections of Dial. It is a pointer so that a Security can be compared.
	DialWrapper *ConnWrapper
	// Poller, if not nil, accepts and makes connections in place of package net. A Dialer comes first.
	Poller Poller
	// Service returns the settings of the service whose nodes Dial connects to. It accepts only nodes whose certificates hold for that
	// service. Nil accepts only certificates that name no service.
	Service *ServiceSettings
}

// ServiceSettings returns the present settings of a service. A [Security] has a pointer to it, so that it can be compared.
type ServiceSettings func() api.Settings

// ForService returns s for connections to the nodes of a service.
func (s Security) ForService(settings ServiceSettings) Security {
	s.Service = &settings
	return s
}

// Trusts reports whether an identity holds for the service of s.
func (s Security) Trusts(peer Identity) bool {
	if s.Service == nil {
		return peer.Service == ""
	}
	return peer.HoldsFor((*s.Service)())
}

// Poller serves TCP connections in a way of its own.
type Poller interface {
	// Dial connects to host:port within the timeout.
	Dial(ctx context.Context, address string, timeout time.Duration) (net.Conn, error)
	// Listen returns a listener that accepts the connections of tcp, and closes tcp when it is closed.
	Listen(tcp *net.TCPListener) (net.Listener, error)
}

// Dialer makes TCP connections. *net.Dialer implements it.
type Dialer interface {
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
}

// WithResolver returns s with a Resolver, and a function that closes it. If s has one already, the function does nothing.
func (s Security) WithResolver() (with Security, closeResolver func()) {
	if s.Resolver != nil {
		return s, func() {}
	}
	s.Resolver = resolver.New(nil)
	return s, s.Resolver.Close
}

// Encrypted reports whether listeners use TLS.
func (s Security) Encrypted() bool { return s.TLS != nil || s.Certificate != nil }

// ConnWrapper wraps a connection below TLS. Accept calls it, so it must not block.
type ConnWrapper func(net.Conn) net.Conn

// Listen is like ListenFor and accepts every client with a certificate of the cluster.
func (s Security) Listen(address string, wrappers ...ConnWrapper) (net.Listener, error) {
	return s.ListenFor(address, ClientPolicy{}, wrappers...)
}

// ListenFor listens on host:port over TCP. Port 0 selects a free port. With TLS, accepted connections are of type *tls.Conn. The
// handshake takes place when they are first used, so Accept does not wait for it.
func (s Security) ListenFor(address string, clients ClientPolicy, wrappers ...ConnWrapper) (net.Listener, error) {
	if err := s.Check(address); err != nil {
		return nil, fmt.Errorf("cannot listen on %s: %w", address, err)
	}
	var config net.ListenConfig
	config.SetMultipathTCP(false) // a proxy that stops attaches a socket filter, which MPTCP does not support
	socket, err := config.Listen(context.Background(), "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("cannot listen on %s: %w", address, err)
	}
	return s.wrapListener(socket.(*net.TCPListener), clients, wrappers)
}

// listener is a listener of this package, and the TCP listener below it.
type listener struct {
	net.Listener
	tcp *net.TCPListener
}

// TCPListener returns the TCP listener below a listener that ListenFor or ListenFile returned. For other listeners it returns
// false.
func TCPListener(of net.Listener) (*net.TCPListener, bool) {
	l, ok := of.(*listener)
	if !ok {
		return nil, false
	}
	return l.tcp, true
}

// wrapped is a listener that wraps its connections.
type wrapped struct {
	net.Listener
	wrap ConnWrapper
}

func (w wrapped) Accept() (net.Conn, error) {
	conn, err := w.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return w.wrap(conn), nil
}

// ListenPacket opens a UDP socket on host:port. Like Listen, it allows only addresses that pass [Security.Check].
func (s Security) ListenPacket(address string) (*net.UDPConn, error) {
	if err := s.Check(address); err != nil {
		return nil, fmt.Errorf("cannot listen on %s: %w", address, err)
	}
	local, err := net.ResolveUDPAddr("udp", address)
	if err != nil {
		return nil, fmt.Errorf("cannot listen on %s: %w", address, err)
	}
	conn, err := net.ListenUDP("udp", local)
	if err != nil {
		return nil, fmt.Errorf("cannot listen on %s: %w", address, err)
	}
	return conn, nil
}

// Check returns an error if it is not allowed to listen on an address. Without TLS or Insecure, all IP addresses of the host must
// be loopback addresses.
func (s Security) Check(address string) error {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return fmt.Errorf("%q is not host:port", address)
	}
	if s.TLS != nil && s.TLS.loaded.Get().certificate == nil {
		return ErrNoCertificate
	}
	if s.Insecure || s.Encrypted() {
		return nil
	}
	if host == "" {
		return ErrExposed
	}
	if ip := net.ParseIP(host); ip != nil {
		return onlyLoopback([]net.IP{ip})
	}
	addresses, err := net.LookupIP(host)
	if err != nil {
		return err
	}
	return onlyLoopback(addresses)
}

func onlyLoopback(addresses []net.IP) error {
	for _, ip := range addresses {
		if !ip.IsLoopback() {
			return ErrExposed
		}
	}
	return nil
}

// Dial connects to host:port over TCP. With TLS, the peer must have the expected identity, and protocols are offered with ALPN.
func (s Security) Dial(ctx context.Context, address string, expected Identity, protocols ...string) (net.Conn, error) {
	if s.Resolver == nil || s.Dialer != nil || !resolver.HasName(address) {
		return s.connect(ctx, address, expected, protocols)
	}
	return s.dialName(ctx, address, expected, protocols)
}

// dialName is a function of its own so that Dial allocates nothing for IP addresses.
func (s Security) dialName(ctx context.Context, address string, expected Identity, protocols []string) (net.Conn, error) {
	return s.Resolver.Dial(ctx, address, func(ctx context.Context, address string) (net.Conn, error) {
		return s.connect(ctx, address, expected, protocols)
	})
}

func (s Security) connect(ctx context.Context, address string, expected Identity, protocols []string) (conn net.Conn, err error) {
	switch {
	case s.Dialer != nil:
		conn, err = s.Dialer.DialContext(ctx, "tcp", address)
	case s.Poller != nil:
		conn, err = s.Poller.Dial(ctx, address, DialTimeout)
	default:
		dialer := net.Dialer{Timeout: DialTimeout}
		conn, err = dialer.DialContext(ctx, "tcp", address)
	}
	if err == nil && s.DialWrapper != nil {
		conn = (*s.DialWrapper)(conn)
	}
	if err != nil || s.TLS == nil {
		return conn, err
	}
	return s.TLS.handshake(ctx, conn, s.expect(expected), protocols)
}

// expect returns a function that refuses all peers except the expected one.
func (s Security) expect(expected Identity) func(Identity) error {
	return func(peer Identity) error {
		switch {
		case !peer.matches(expected):
			return fmt.Errorf("%w: %s instead of %s", ErrImpostor, peer, expected)
		case !s.Trusts(peer):
			return fmt.Errorf("%w: %s belongs to another service", ErrImpostor, peer)
		}
		return nil
	}
}

// ForNode returns s for connections to a node. It has no TLS if the node's address says so.
func (s Security) ForNode(address string) Security {
	if api.IsPlain(address) {
		s.TLS = nil
	}
	return s
}

// Scheme returns the scheme of URLs of this cluster: https with TLS, otherwise http.
func (s Security) Scheme() string {
	if s.TLS != nil {
		return "https"
	}
	return "http"
}

// Transport returns an HTTP transport that connects with Dial. The caller should set its limits.
func (s Security) Transport(expected Identity) *http.Transport {
	dial := func(ctx context.Context, _, address string) (net.Conn, error) { return s.Dial(ctx, address, expected) }
	if s.TLS == nil {
		return &http.Transport{DialContext: dial}
	}
	return &http.Transport{
		DialContext:    func(context.Context, string, string) (net.Conn, error) { return nil, errUnencrypted },
		DialTLSContext: dial,
	}
}

// TransportH2 is like Transport, but uses HTTP/2 only. Without TLS, it does so without an upgrade from HTTP/1.1.
func (s Security) TransportH2(expected Identity) *http.Transport {
	t := &http.Transport{Protocols: new(http.Protocols)}
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		return s.Dial(ctx, address, expected, ProtocolH2)
	}
	if s.TLS == nil {
		t.DialContext = dial
		t.Protocols.SetUnencryptedHTTP2(true)
		return t
	}
	t.DialContext = func(context.Context, string, string) (net.Conn, error) { return nil, errUnencrypted }
	t.DialTLSContext = dial
	t.Protocols.SetHTTP2(true)
	return t
}

// NoRedirect is a CheckRedirect for http.Client. The client then returns a redirect as the response instead of following it,
// and so connects to no other address than it was given.
func NoRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

// CheckIdentity returns an error if TLS is used and this process's certificate does not have the needed identity.
func (s Security) CheckIdentity(needed Identity) error {
	if s.TLS == nil {
		return nil
	}
	own := s.TLS.Identity()
	if own == (Identity{Role: RoleProxy, Name: AnyName}) && needed.Role == RoleProxy {
		return nil
	}
	if !own.matches(needed) {
		return fmt.Errorf("%w: it is for %q, and %q is needed: O=%s, CN=%s", ErrImpostor, own, needed, needed.Role.Organization(), needed.Name)
	}
	return nil
}

// ErrNoMachine means that a process listens on all addresses of its machine, and other processes need one of them.
var ErrNoMachine = errors.New("it listens on all addresses of this machine; set the address that others can reach")

// AdvertiseAddress returns the address under which other processes can reach this one: advertise if it is set, otherwise the
// address that it listens on.
func AdvertiseAddress(listen, advertise string) (string, error) {
	if advertise != "" {
		return advertise, nil
	}
	host, _, err := net.SplitHostPort(listen)
	if err != nil {
		return "", fmt.Errorf("%q is not host:port", listen)
	}
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		return "", fmt.Errorf("cannot advertise %s: %w", listen, ErrNoMachine)
	}
	return listen, nil
}
