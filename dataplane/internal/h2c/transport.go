// Package h2c sends requests to nodes that speak HTTP/2 without an upgrade (RFC 9113, section 3.3), such as gRPC servers.
// Each connection carries many requests at a time.
//
// It owns these connections, the translation of heads and trailers between HTTP/1.1 and HTTP/2, and the decision whether a
// failed request is sent again. Frames and flow control are net/http's. Its invariants: a request that a node may have seen
// is sent again only if that does no harm, a body that was cut short is reset, never ended, and a connection that has carried a
// login serves no other client.
//
// A node declares HTTP/2 in its address, as h2c://host:port. Asking the node would cost a connection, and a gRPC server that rejects
// HTTP/1.1 would seem to be down.
package h2c

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/upstream"
)

// Limits of the connections to one node.
const (
	// connsMax is how many connections accept requests.
	// Limit (proxies): the connections of a proxy to one node with HTTP/2.
	connsMax = 16
	// streamsMax is how many requests a connection carries at a time, if the node allows as many. When all connections are
	// full, further requests wait.
	// Limit (proxies): the concurrent requests on one HTTP/2 connection to a node.
	streamsMax = 512
	// privateMax is how many idle connections are kept for clients that have logged in.
	privateMax = 1024
	// idleTimeout is how long an idle connection is kept.
	idleTimeout = time.Minute
	// pingInterval and pingTimeout detect a node that no longer reads. gRPC servers close a connection, with all its calls,
	// if they are pinged more often than every five minutes while they send nothing.
	pingInterval = 5*time.Minute + 10*time.Second
	pingTimeout  = 5 * time.Second
	// responseHeadersMax limits the headers of a response, in bytes as HTTP/2 counts them: 32 more per field. The request's
	// HeadMax applies, too.
	responseHeadersMax = 1 << 20
	// streamWindow is how many bytes of a response are buffered for a client that does not read them. connWindow allows as
	// many for every stream, so that such responses do not delay others.
	streamWindow = 128 << 10
	connWindow   = streamsMax * streamWindow
)

// Timeouts are how long a node may accept no data on a connection before the kernel closes it.
type Timeouts struct {
	Vanished time.Duration // if its host does not respond either; Dial has set it
	Paused   time.Duration // if its host responds
}

// Config of a Transport. Every field except Timeouts must be set.
type Config struct {
	// Dial connects to a node.
	Dial func(context.Context, upstream.Target) (net.Conn, error)
	// Scheme is the :scheme of requests: https if Dial uses TLS for nodes that have it, otherwise http.
	Scheme string
	// Timeouts returns the limits for a new connection. Nil: Dial's limits apply in both cases.
	Timeouts func() Timeouts
	// Stats are updated by the transport. They may be shared with other transports.
	Stats *upstream.Stats
}

// Transport sends requests to nodes. It is safe for concurrent use.
type Transport struct {
	config Config
	ctx    context.Context // ends with Close
	cancel context.CancelFunc

	mu    sync.Mutex
	nodes map[upstream.Target]*node
}

// New returns a transport.
func New(config Config) *Transport {
	ctx, cancel := context.WithCancel(context.Background())
	return &Transport{config: config, ctx: ctx, cancel: cancel, nodes: make(map[upstream.Target]*node)}
}

// Close cancels the requests in flight and closes all connections.
func (t *Transport) Close() {
	t.cancel()
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, n := range t.nodes {
		n.close()
	}
}

// Send sends a request to a node and returns when the head of the response has arrived. If the node did not process the
// request, or a reused connection turns out to be closed, the request is sent once more, over a new connection, provided
// that this does no harm. The error is an *upstream.Failure.
func (t *Transport) Send(to upstream.Target, r *upstream.Request) (upstream.Response, error) {
	n, scheme := t.node(to), t.config.Scheme
	if api.IsPlain(to.Address) {
		scheme = "http"
	}
	for retried := false; ; {
		conn, isNew, err := n.acquire(r, retried)
		if err != nil {
			_ = r.Detach()
			return nil, &upstream.Failure{Stage: upstream.NotConnected, Err: err}
		}
		e := newExchange(n, conn, r)
		failure, retry := e.send(scheme)
		if failure == nil {
			return e, nil
		}
		unsent := isConnUnusable(failure.Err)
		if unsent || isGoAway(failure.Err) {
			n.removeConn(conn)
		}
		if !retry || isNew && !isUnprocessed(failure.Err) || retried && (isNew || !unsent) {
			return nil, failure
		}
		retried = retried || isNew || !unsent
		t.count(r, func(s *upstream.Stats) { s.Retries.Add(1) })
		r.Retries++
	}
}

// count updates the statistics of the transport and of the request's node.
func (t *Transport) count(r *upstream.Request, add func(*upstream.Stats)) {
	add(t.config.Stats)
	if r.Stats != nil {
		add(r.Stats)
	}
}

func (t *Transport) node(to upstream.Target) *node {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := t.nodes[to]
	if n == nil {
		n = newNode(t, to)
		t.nodes[to] = n
	}
	return n
}
