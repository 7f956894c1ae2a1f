package dataplane

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"runtime"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/dataplane/internal/accesslog"
	"github.com/stead-io/stead/dataplane/internal/errorpages"
	"github.com/stead-io/stead/dataplane/internal/forward"
	"github.com/stead-io/stead/dataplane/internal/inbound"
	"github.com/stead-io/stead/dataplane/internal/tracing"
	"github.com/stead-io/stead/internal/http/tunnel"
)

// Defaults of Config.
const (
	listenDefault      = "127.0.0.1:8080"
	adminListenDefault = "127.0.0.1:8081"
	controlDefault     = "127.0.0.1:7400"
	deadlineDefault    = 10 * time.Second
	BodyMaxDefault     = 1 << 30
	// Limit (proxies): the memory of a proxy for the bodies that it keeps, beyond the first 64 KiB of each.
	bodiesHeldDefault         = 256 << 20
	http2StreamsDefault       = 100
	headTimeoutDefault        = 10 * time.Second
	idleTimeoutDefault        = 75 * time.Second
	streamTimeoutDefault      = time.Minute
	longRunningTimeoutDefault = time.Hour
	connectionsDefault        = 64 << 10
	rateMinDefault            = 240
	// upstreamIdleDefault is below the 5 s after which Node.js and uvicorn close idle connections.
	upstreamIdleDefault    = 4 * time.Second
	upstreamIdleMaxDefault = 1024
	tunnelIdleDefault      = tunnel.IdleDefault
	firstWaitDefault       = 2 * time.Second
	muxDefault             = MuxAuto
)

// Values of Config.Mux.
const (
	// MuxAuto uses stead-mux to nodes that speak it, and HTTP/1.1 to the others.
	MuxAuto = "auto"
	// MuxOff uses HTTP/1.1 to all nodes.
	MuxOff = "off"
)

// Values of Config.HeadMax, in bytes.
const (
	headMaxDefault = 64 << 10
	// headMaxMin is enough for a path with a key of 1,024 percent-encoded bytes.
	// Limit (proxies): the lowest value of `--head-max`.
	headMaxMin = 4 << 10
	headMaxMax = inbound.HeadLimit
)

// Config of a Proxy. NewConfig fills in the defaults.
type Config struct {
	// ID identifies the proxy to the control plane. Empty: the name in its certificate, or else a random one.
	ID api.ProxyID
	// Listen is host:port for clients; port 0 chooses a free one.
	Listen string
	// HTTPSListen is host:port for clients with TLS. Listen then has none: it responds to a CA's challenges, and redirects the hosts that
	// have a certificate. Empty: there is only Listen.
	HTTPSListen string
	// TCP configures a port for clients of other protocols than HTTP.
	TCP TCPConfig
	// SealKey opens the certificates of listed hosts: 32 bytes, the same as the members have. Nil: the proxy serves none of them.
	SealKey []byte
	// Advertise is the host:port at which clients reach Listen. Empty: the address listened on.
	Advertise string
	// IsBehindBalancer says that clients use the ports of a load balancer. Links to the sites of keys then have no port.
	IsBehindBalancer bool
	// AdminListen is host:port for health checks, metrics, and the ring that the proxy routes by.
	AdminListen string
	// DataDir is the directory for the last rings and routes, from which the proxy can start without the control plane. Empty: it
	// cannot.
	DataDir string
	// Control lists members of the control plane as host:port or base URL. One that can be reached is enough: the proxy
	// learns the others, and keeps them in DataDir.
	Control []string
	// KeyRules are the key rules that the first service must have. With others the proxy does not start, or fails. If there are more
	// services, it refuses only the requests of the first. Empty: any.
	KeyRules []string
	// FloatingAddresses are addresses that one of several proxies has at a time, each with the prefix length of its subnet. The control
	// plane leases them.
	FloatingAddresses []netip.Prefix
	// FloatingInterface is the network interface for FloatingAddresses.
	FloatingInterface string
	// FloatingCommand is a program that tells a cloud where an address is: PROGRAM gained|lost ADDRESS INTERFACE. Empty: none.
	FloatingCommand string
	// Security is for the admin port, the control plane and the nodes.
	Security transport.Security
	// Token authenticates the proxy to the control plane, in clusters with access tokens. Nil: it sends none.
	Token func() string
	// SecurityClients is for HTTPSListen if there is one, and otherwise for Listen.
	SecurityClients transport.Security

	// Deadline is how long a node may take to begin its response, from when a short request was received or a long body was
	// sent. After that the request fails with 504, or with 503 if it was not sent.
	Deadline time.Duration
	// LongRunningTimeout replaces Deadline and StreamTimeout for requests whose response may be quiet for long: gRPC calls,
	// event streams, upgrades, and requests for LongRunningPaths. It counts if it is longer than those.
	LongRunningTimeout time.Duration
	// LongRunningPaths are paths of long-running requests, such as long polls, with everything below them. A segment * stands
	// for any one.
	LongRunningPaths []string
	// HealthPath is a path at which the proxy itself responds to clients, whether it is ready, for balancers that can check only
	// this port. Empty: there is none, and all requests go to nodes.
	HealthPath string
	// By default, clients can use the alarms of the key-value store, and not those of a service. RefuseAlarms refuses both. AllowAlarms
	// lets clients read, delete and schedule those of a service, with any path and headers.
	RefuseAlarms, AllowAlarms bool
	// ErrorPages is a directory with pages such as 404.html, or ErrorPagesBuiltin. A client that prefers HTML then gets a page if Stead
	// refuses its request. Empty: all clients get JSON.
	ErrorPages string
	// BodyMax is the longest body, in bytes, that is forwarded; a request with a longer one fails with 413. In a gRPC call
	// to a node with HTTP/2, it limits each message instead.
	BodyMax int64
	// BodiesHeld is how many bytes of bodies longer than upstream.ShortBodyMax are buffered at a time, for all clients
	// together, so that they can be sent again. Further bodies are forwarded without being buffered.
	BodiesHeld int64
	// HeadMax is the longest request line with header fields, in bytes; a request with a longer one fails with 431. It is
	// also the longest status line with header fields; a longer response fails with 502. Memory of this size is used only
	// while a head is that long.
	HeadMax int
	// HeadTimeout is how long a client may take to send a head, from its first byte to its last.
	HeadTimeout time.Duration
	// IdleTimeout is how long a client may stay connected without sending a request.
	IdleTimeout time.Duration
	// StreamTimeout is how long a body may make no progress, in either direction, before it is aborted.
	StreamTimeout time.Duration
	// RateMin is the lowest average rate of a request's body, in bytes per second, once the proxy has waited for it
	// longer than twice the StreamTimeout; a slower body is aborted. 0: any rate. For responses only StreamTimeout
	// applies: in that time the client must read what was written at once, up to 64 KiB.
	RateMin int
	// ConnectionsPerAddress is how many clients of one IPv4 address, or one IPv6 /64, may be connected; the next one
	// gets 503. 0: no limit.
	ConnectionsPerAddress int
	// Connections is how many clients may be connected; the next one gets 503.
	Connections int
	// HTTP2Streams is how many requests a client may have in flight on one connection in HTTP/2; it sends further ones later, or on
	// another connection.
	HTTP2Streams int
	// UpstreamIdle is how long an idle connection to a node is kept. It should be less than the nodes' own idle timeout.
	UpstreamIdle time.Duration
	// UpstreamIdleMax is how many idle connections are kept per node.
	UpstreamIdleMax int
	// OnMove is what happens to a WebSocket or another upgraded connection, an event stream or a gRPC call when its slot moves.
	OnMove TunnelMovePolicy
	// TunnelIdle is how long an upgraded connection may be silent, in both directions, before it is closed.
	TunnelIdle time.Duration
	// Mux is MuxAuto or MuxOff: whether requests share connections to nodes that speak stead-mux.
	Mux string
	// MuxConnections is how many such connections are kept per node.
	MuxConnections int
	// NoIOUring makes the proxy read and write with one system call each, as it does where the kernel forbids io_uring.
	NoIOUring bool
	// FirstWait is how long Open waits for the control plane's ring at most.
	FirstWait time.Duration
	// DrainDelay is how long the proxy keeps accepting clients after it has announced that it stops. If clients find
	// proxies by DNS, it should be twice the TTL: until then, some still get this proxy's address. Idle connections
	// then stay open for as long again, up to 5 s.
	DrainDelay time.Duration
	// Trail configures the headers about clients, proxies and request ids.
	Trail ForwardingConfig
	// StickyCookie configures the cookie of clients without a key.
	StickyCookie StickyCookie
	// AccessLog configures the access log.
	AccessLog accesslog.Config
	// Tracing configures the export of spans.
	Tracing tracing.Config
	// Predecessor is the proxy whose sockets and id this one takes over. Nil: it opens its own sockets.
	Predecessor *Predecessor
	// Origin says where this configuration came from, for GET /v1/config.
	Origin Origin
	// Logger is for operators; it gets nothing per request above debug level. Nil: nothing is logged.
	Logger *slog.Logger

	pages *errorpages.Pages // of ErrorPages; nil: none
}

// NewConfig returns the defaults.
func NewConfig() Config {
	return Config{
		Listen:             listenDefault,
		AdminListen:        adminListenDefault,
		TCP:                TCPConfig{ProxyProtocol: ProxyProtocolOff},
		Control:            []string{controlDefault},
		Deadline:           deadlineDefault,
		BodyMax:            BodyMaxDefault,
		BodiesHeld:         bodiesHeldDefault,
		HeadMax:            headMaxDefault,
		HeadTimeout:        headTimeoutDefault,
		IdleTimeout:        idleTimeoutDefault,
		StreamTimeout:      streamTimeoutDefault,
		LongRunningTimeout: longRunningTimeoutDefault,
		RateMin:            rateMinDefault,
		Connections:        connectionsDefault,
		HTTP2Streams:       http2StreamsDefault,
		UpstreamIdle:       upstreamIdleDefault,
		UpstreamIdleMax:    upstreamIdleMaxDefault,
		OnMove:             OnMoveClose,
		TunnelIdle:         tunnelIdleDefault,
		FirstWait:          firstWaitDefault,
		Trail:              forward.NewForwardingConfig(),
		StickyCookie:       forward.NewStickyCookie(),
		AccessLog:          accesslog.Config{Format: accesslog.Off, Sample: 1},
		Tracing:            tracing.Config{Sample: tracing.SampleDefault},
		Mux:                muxDefault,
		MuxConnections:     runtime.GOMAXPROCS(0),
	}
}

// readFiles reads the files that the configuration names.
func (c *Config) readFiles() (err error) {
	c.pages, err = errorpages.Load(c.ErrorPages)
	return err
}

// Validate returns the first error in the configuration.
func (c Config) Validate() error {
	if c.ID != "" {
		if err := c.ID.Validate(); err != nil {
			return err
		}
	}
	if err := c.Security.CheckIdentity(transport.Identity{Role: transport.RoleProxy, Name: string(c.ID)}); err != nil {
		return err
	}
	if err := c.validateAddresses(); err != nil {
		return err
	}
	if err := c.validateFloating(); err != nil {
		return err
	}
	if len(c.KeyRules) > 0 {
		if _, problem := api.ParseKeyRules(c.KeyRules); problem != nil {
			return problem
		}
	}
	err := errors.Join(c.TCP.Validate(), c.Trail.Validate(), c.StickyCookie.Validate(), c.AccessLog.Validate(), c.Tracing.Validate(),
		forward.ValidateLongRunningPaths(c.LongRunningPaths), forward.ValidateHealthPath(c.HealthPath))
	if err != nil {
		return err
	}
	if c.HeadMax < headMaxMin || c.HeadMax > headMaxMax {
		return fmt.Errorf("the limit on heads must be between %d and %d bytes, not %d", headMaxMin, headMaxMax, c.HeadMax)
	}
	if c.DrainDelay < 0 {
		return fmt.Errorf("the drain delay must not be negative, but is %v", c.DrainDelay)
	}
	if c.Mux != MuxAuto && c.Mux != MuxOff {
		return fmt.Errorf("mux must be %s or %s, not %q", MuxAuto, MuxOff, api.Truncate(c.Mux))
	}
	if c.MuxConnections < 1 {
		return fmt.Errorf("mux needs at least one connection per node, not %d", c.MuxConnections)
	}
	if c.Connections < 1 {
		return fmt.Errorf("the limit on connections must be at least 1, not %d", c.Connections)
	}
	if c.HTTP2Streams < 1 || c.HTTP2Streams > inbound.StreamsLimit {
		return fmt.Errorf("the limit on streams of HTTP/2 must be between 1 and %d, not %d", inbound.StreamsLimit, c.HTTP2Streams)
	}
	if c.BodyMax < 0 || c.BodiesHeld < 0 || c.UpstreamIdleMax < 0 || c.ConnectionsPerAddress < 0 || c.RateMin < 0 {
		return errors.New("the limits on bodies, rate, connections per address and idle connections must not be negative")
	}
	if c.ConnectionsPerAddress > 0 && c.Trail.ProxyProtocol {
		return errors.New("connections per address cannot be limited with the PROXY protocol, because the limit applies before the client is known: limit them in the proxy in front")
	}
	if c.OnMove != OnMoveClose && c.OnMove != OnMoveHold {
		return fmt.Errorf("when its slot moves, a tunnel can %s or %s, not %q", OnMoveClose, OnMoveHold, c.OnMove)
	}
	for name, duration := range map[string]time.Duration{
		"deadline": c.Deadline, "head timeout": c.HeadTimeout, "idle timeout": c.IdleTimeout,
		"stream timeout": c.StreamTimeout, "long-running timeout": c.LongRunningTimeout, "upstream idle": c.UpstreamIdle, "tunnel idle timeout": c.TunnelIdle, "first wait": c.FirstWait,
	} {
		if duration <= 0 || duration > forward.DurationMax {
			return fmt.Errorf("the %s must be more than 0 and at most %v, not %v", name, forward.DurationMax, duration)
		}
	}
	return nil
}

func (c Config) validateAddresses() error {
	if _, _, err := net.SplitHostPort(c.Listen); err != nil {
		return fmt.Errorf("cannot listen on %q: it is not host:port", c.Listen)
	}
	if _, err := transport.AdvertiseAddress(c.Listen, c.Advertise); err != nil {
		return err
	}
	if c.Advertise != "" {
		if err := api.ValidateAddress(c.Advertise); err != nil {
			return err
		}
	}
	if _, _, err := net.SplitHostPort(c.AdminListen); err != nil {
		return fmt.Errorf("cannot listen on %q: it is not host:port", c.AdminListen)
	}
	if !c.SecurityClients.Encrypted() && (c.HTTPSListen == "") != (len(c.SealKey) == 0) {
		return errors.New("--https-listen and --seal-key need each other, or --client-tls-cert")
	}
	if len(c.Control) == 0 {
		return errors.New("no members of the control plane are configured")
	}
	return nil
}
