package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/routing"
)

// TransportConfig configures a [Transport]. Only Config.Members is required.
type TransportConfig struct {
	// Config is for the control plane. Its Security is also for the connections to nodes. All requests go to its Service.
	Config
	// DataDir is the directory for the last ring, with which a Transport can start while the control plane is away, and for the
	// list of members. With Config.Service they are in its subdirectory services/NAME. Empty: they are not saved.
	DataDir string
	// Proxies are base URLs of proxies, such as http://10.0.0.1:8080. A request goes to one of them if its node cannot be reached from
	// here, or if there is no ring. Empty: it fails. With Config.Service, the request's URL must match one of that service's routes.
	Proxies []string
	// FirstWait is how long NewTransport waits for the ring; 0: 2 s.
	FirstWait time.Duration
}

const firstWaitDefault = 2 * time.Second

// Transport sends requests to the nodes of a cluster directly: it is the proxy as a library. It finds the sharding key by the cluster's
// key rules, and the key's node in the ring, which it follows. Use it as the Transport of an http.Client; the host in the URL is only the
// request's Host. Redirects to other hosts are followed as usual.
//
// Its responses are those of a proxy. It sends a request again if a node has not got it, or if it changes nothing or has an
// Idempotency-Key and its node has ended. It is safe for concurrent use.
//
// It differs from a proxy in these points, as do the libraries for Node.js and Python:
//
//   - If a write gets no response, but may have been applied, the call fails.
//   - If it cannot reach a node for 3 s, it sends that node's requests to one of the Proxies.
//   - It sends a streamed body again only if the body is short, if no byte of it has been sent yet, or if the request has GetBody.
//   - It does not extend the caller's timeout while a key's program starts.
//   - It uses only the key rules, and neither the hosts of stead domains nor routes.
//   - It gives out no sticky keys, limits no clients, writes no access log, and adds no X-Forwarded-* headers.
//
// In Go, a login with NTLM or Negotiate counts for one request.
//
// In a cluster with TLS, load the client's certificate with [transport.LoadTLS], and set Config.Security to transport.Security{TLS:
// loaded}. The libraries for Node.js and Python take the files as ca, cert and key.
type Transport struct {
	config  TransportConfig
	control *Client
	routes  *routing.Follower
	nodes   nodePools
	plain   nodePools // for nodes whose addresses say that they have no TLS
	proxies *http.Transport
	streams *streams
	logins  logins

	proxyURLs []*url.URL
	clocks    sync.Map      // *upstream.NodeClock by api.NodeID
	next      atomic.Uint64 // distributes requests for any node, and for any proxy

	conns         nodeConns
	watch         *nodeWatch
	watching      sync.WaitGroup
	stopWatching  context.CancelFunc
	closeResolver func()
}

// nodeConnectionsMax is how many idle connections to one node are kept.
const nodeConnectionsMax = 256

// NewTransport returns a Transport. It fails if the ring's key rules are unknown to this version, or the service to the members. Close it after use.
func NewTransport(config TransportConfig) (*Transport, error) {
	if config.Logger == nil {
		config.Logger = slog.New(slog.DiscardHandler)
	}
	if config.FirstWait == 0 {
		config.FirstWait = firstWaitDefault
	}
	t := &Transport{proxies: &http.Transport{MaxIdleConnsPerHost: nodeConnectionsMax}}
	for _, proxy := range config.Proxies {
		base, err := parseProxyURL(proxy)
		if err != nil {
			return nil, err
		}
		t.proxyURLs = append(t.proxyURLs, base)
	}
	if config.DataDir != "" && config.Service != "" {
		config.DataDir = filepath.Join(config.DataDir, "services", config.Service) // New checks the name
	}
	config.Security, t.closeResolver = config.Security.WithResolver()
	control, err := New(config.Config)
	if err != nil {
		t.closeResolver()
		return nil, err
	}
	config.Security = config.Security.ForService(t.settings) // only for nodes: the members are asked before there is a ring
	t.config = config
	control.FollowMembers(config.DataDir)
	t.control = control
	t.proxies.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		return config.Security.Resolver.Dial(ctx, address, func(ctx context.Context, address string) (net.Conn, error) {
			return (&net.Dialer{Timeout: transport.DialTimeout}).DialContext(ctx, network, address)
		})
	}
	t.nodes, t.plain = newNodePools(config.Security, &t.conns), newNodePools(config.Security.ForNode(api.SchemePlain), &t.conns)
	t.streams = newStreams(config.Security, &t.conns)
	t.proxies.DisableCompression = true
	first := &firstRing{Client: control}
	t.routes, err = routing.Follow(context.Background(), routing.Config{
		Control: first, Pin: WithCluster, DataDir: config.DataDir, FirstWait: config.FirstWait, Logger: config.Logger,
		Fatal: func(err error) { config.Logger.Error("requests are routed by an old ring", "error", err) },
	})
	if err != nil {
		t.streams.close()
		control.Close()
		t.closeResolver()
		return nil, fmt.Errorf("cannot route requests: %w", err)
	}
	var watched context.Context
	watched, t.stopWatching = context.WithCancel(context.Background())
	t.watch = newNodeWatch(t)
	t.watching.Go(func() { t.watch.run(watched) })
	if err := first.refusal(t); err != nil {
		t.Close()
		return nil, fmt.Errorf("cannot route requests: %w", err)
	}
	return t, nil
}

// nodePools have the connections to nodes with the same security.
type nodePools struct {
	scheme string
	h1, h2 *http.Transport
}

func newNodePools(security transport.Security, conns *nodeConns) nodePools {
	node := transport.Identity{Role: transport.RoleNode}
	pools := nodePools{scheme: security.Scheme(), h1: security.Transport(node), h2: security.TransportH2(node)}
	conns.record(pools.h1)
	conns.record(pools.h2)
	pools.h1.MaxIdleConnsPerHost, pools.h1.IdleConnTimeout = nodeConnectionsMax, nodeIdleTimeout
	pools.h1.ExpectContinueTimeout, pools.h1.DisableCompression = upstream.ContinueTimeout, true
	return pools
}

// nodeIdleTimeout is below the 5 s after which Node.js and uvicorn close idle connections.
const nodeIdleTimeout = 4 * time.Second

// Close stops following the ring, and closes idle connections. Requests in progress continue.
func (t *Transport) Close() {
	t.stopWatching()
	t.watching.Wait()
	t.routes.Close()
	t.control.Close()
	t.closeResolver()
	t.streams.close()
	t.CloseIdleConnections()
}

// CloseIdleConnections is called by http.Client.
func (t *Transport) CloseIdleConnections() {
	t.logins.closeIdle()
	for _, each := range []*http.Transport{t.nodes.h1, t.nodes.h2, t.plain.h1, t.plain.h2, t.proxies} {
		each.CloseIdleConnections()
	}
}

// RoundTrip implements http.RoundTripper.
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if leadsElsewhere(r) {
		return t.logins.send(t.proxies, r)
	}
	x := &delivery{transport: t, request: r}
	response, err := x.deliver()
	if problem, ok := errors.AsType[*api.Problem](err); ok {
		x.closeBody()
		return problemResponse(r, problem), nil
	}
	if err != nil {
		x.closeBody()
		return nil, err
	}
	return response, nil
}

// leadsElsewhere reports whether an http.Client follows a redirect to another host than that of its first request.
func leadsElsewhere(r *http.Request) bool {
	first := r
	for first.Response != nil && first.Response.Request != nil {
		first = first.Response.Request
	}
	return first != r && r.URL.Host != first.URL.Host && r.URL.Host != first.Host
}

// clockOf returns what is known of a node's clock.
func (t *Transport) clockOf(node api.NodeID) *upstream.NodeClock {
	clock, known := t.clocks.Load(node)
	if !known {
		clock, _ = t.clocks.LoadOrStore(node, new(upstream.NodeClock))
	}
	return clock.(*upstream.NodeClock)
}

// isReachable returns false if requests to a node should go to a proxy, because it could not be reached from here.
func (t *Transport) isReachable(node ring.Node) bool {
	if len(t.proxyURLs) == 0 {
		return true
	}
	_, lost := t.watch.unreachable.Load(api.HostPort(node.Address))
	return !lost
}

// send sends a request to a node.
func (t *Transport) send(r *http.Request, node ring.Node) (*http.Response, error) {
	address, isH2C := api.SplitH2C(node.Address)
	pools := t.nodes
	if api.IsPlain(node.Address) {
		pools = t.plain
	}
	r.URL.Host, r.URL.Scheme = address, pools.scheme
	if isH2C {
		return t.logins.send(pools.h2, r)
	}
	if t.streams.takes(r, node) {
		if response, err := t.streams.send(r, node); !errors.Is(err, errNoStream) {
			return response, err
		}
	}
	return t.logins.send(pools.h1, r)
}
