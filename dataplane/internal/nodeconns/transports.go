// Package nodeconns has a proxy's connections to the nodes of one service: in HTTP/1.1, stead-mux and HTTP/2, and for the TCP port.
//
// It chooses the protocol by a node's address, and sends a request only where it is told to. It neither chooses nodes nor judges them.
// Its invariant: with TLS, it connects only to a node whose certificate has the expected id and holds for the service.
package nodeconns

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/dataplane/internal/h2c"
	"github.com/stead-io/stead/internal/http/h1"
	"github.com/stead-io/stead/internal/http/mux"
	"github.com/stead-io/stead/internal/http/socket"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/portcheck"
	"github.com/stead-io/stead/internal/routing"
)

// PingTimeout is how long a node may take to respond to a ping.
const PingTimeout = 500 * time.Millisecond

// Config configures the connections of one service.
type Config struct {
	// Security decides which nodes are trusted, and has the poller and the resolver.
	Security transport.Security
	// IdleMax and IdleTimeout limit the idle connections in HTTP/1.1 to each node.
	IdleMax     int
	IdleTimeout time.Duration
	// MuxConnections is how many connections in stead-mux each node gets. 0: that protocol is not used.
	MuxConnections int
	// Timeouts returns how long a node may take to begin a response, and to take or send a part of a body. They can change.
	Timeouts func() (deadline, stream time.Duration)
}

// Transports owns the connections to the nodes of a service.
type Transports struct {
	H1  *h1.Transport
	Mux *mux.Transport // nil without Config.MuxConnections
	h2c *h2c.Transport // to nodes whose address says that they speak HTTP/2

	security transport.Security
	timeouts func() (deadline, stream time.Duration)
	conns    nodeConns

	tcpDials    context.Context // for the clients of the TCP port; it ends with Close
	endTCPDials context.CancelFunc
}

// New makes no connection yet.
func New(config Config) *Transports {
	t := &Transports{security: config.Security, timeouts: config.Timeouts}
	t.tcpDials, t.endTCPDials = context.WithCancel(context.Background())
	t.H1 = h1.New(h1.Config{Dial: t.DialNode, IdleMax: config.IdleMax, IdleTimeout: config.IdleTimeout})
	if config.MuxConnections > 0 {
		t.Mux = mux.New(mux.Config{Dial: t.DialNode, Connections: config.MuxConnections, Fallback: t.H1})
	}
	t.h2c = h2c.New(h2c.Config{Dial: t.DialNode, Scheme: config.Security.Scheme(), Timeouts: t.nodeTimeouts, Stats: &t.H1.Stats})
	return t
}

// To chooses the transport by the node's address.
func (t *Transports) To(to upstream.Target) upstream.Transport {
	switch _, h2c := api.SplitH2C(to.Address); {
	case h2c:
		return t.h2c
	case t.Mux != nil:
		return t.Mux
	default:
		return t.H1
	}
}

// DialNode connects to a node. With TLS it fails if another node is now at the address.
func (t *Transports) DialNode(ctx context.Context, to upstream.Target) (net.Conn, error) {
	conn, err := t.dialTarget(ctx, to)
	if err != nil {
		return nil, err
	}
	userTimeout := t.nodeTimeouts().Vanished
	socket.SetKeepAlive(conn, userTimeout)
	if err := socket.SetUserTimeout(conn, userTimeout); err != nil {
		_ = conn.Close()
		return nil, err
	}
	t.conns.add(to, conn)
	return conn, nil
}

func (t *Transports) dialTarget(ctx context.Context, to upstream.Target) (net.Conn, error) {
	node := transport.Identity{Role: transport.RoleNode, Name: string(to.Node)}
	address, h2c := api.SplitH2C(to.Address)
	if h2c {
		return t.security.ForNode(to.Address).Dial(ctx, address, node, transport.ProtocolH2)
	}
	return t.security.ForNode(to.Address).Dial(ctx, address, node)
}

// DialTCP connects to a node for a client of the TCP port. It never uses the cluster's TLS: the node would take the client for a proxy.
// The connection has no user timeout, because a server may stop reading for as long as it likes.
func (t *Transports) DialTCP(to upstream.Target, limit time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(t.tcpDials, limit)
	defer cancel()
	plain := t.security
	plain.TLS = nil
	return plain.Dial(ctx, api.HostPort(to.Address), transport.Identity{})
}

// nodeTimeouts returns the limits for nodes that accept no data. One that only pauses has as long as for a part of a body.
func (t *Transports) nodeTimeouts() h2c.Timeouts {
	deadline, stream := t.timeouts()
	return h2c.Timeouts{Vanished: upstream.UserTimeout(deadline), Paused: stream}
}

// PrepareNames looks up the names of a ring's nodes, before there are requests for them.
func (t *Transports) PrepareNames(ring *routing.Ring) {
	for _, node := range ring.View.Table.Nodes {
		t.security.Resolver.Prepare(api.HostPort(node.Address))
	}
}

// Responds reports whether a node responds to a request within PingTimeout. If it accepts no connection, that counts as well,
// provided that its machine says so: a node that shuts down still serves the requests that it has.
func (t *Transports) Responds(to upstream.Target) bool {
	response, err := t.To(to).Send(to, &upstream.Request{
		Head:     []byte("OPTIONS * HTTP/1.1\r\nHost: " + api.HostPort(to.Address) + "\r\n\r\n"),
		Deadline: time.Now().Add(PingTimeout), ResponseTimeout: PingTimeout, StreamTimeout: PingTimeout,
	})
	if err == nil {
		response.Close()
		return true
	}
	return FailureStage(err) != upstream.TimedOut && !isUnreachable(err)
}

// RespondsToTCP is responds for a node that may not speak HTTP. Only its machine is asked.
func (t *Transports) RespondsToTCP(to upstream.Target) bool {
	ctx, cancel := context.WithTimeout(t.tcpDials, PingTimeout)
	defer cancel()
	return !isUnreachable(portcheck.Run(ctx, t.security, api.HostPort(to.Address)))
}

// isUnreachable reports whether connecting failed because nothing responded at the address.
func isUnreachable(err error) bool {
	var timeout net.Error
	return errors.As(err, &timeout) && timeout.Timeout() || errors.Is(err, syscall.EHOSTUNREACH) || errors.Is(err, syscall.ENETUNREACH)
}

// Close ends all requests in flight.
func (t *Transports) Close() {
	if t.Mux != nil {
		t.Mux.Close()
	}
	t.endTCPDials()
	t.h2c.Close()
	t.H1.Close()
}

// FailureStage returns the stage of a failure. A connection that the kernel closed because the node acknowledged nothing
// has timed out.
func FailureStage(err error) upstream.FailureStage {
	var failure *upstream.Failure
	if !errors.As(err, &failure) {
		return upstream.BadResponse
	}
	if failure.Stage == upstream.NoResponse && errors.Is(err, syscall.ETIMEDOUT) {
		return upstream.TimedOut
	}
	return failure.Stage
}
