package dataplane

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

// transports owns the connections to the nodes of a service.
type transports struct {
	settings *settings
	security transport.Security
	h1       *h1.Transport
	mux      *mux.Transport // nil with MuxOff
	h2c      *h2c.Transport // to nodes whose address says that they speak HTTP/2
	conns    nodeConns

	tcpDials    context.Context // for the clients of the TCP port; it ends with close
	endTCPDials context.CancelFunc
}

func newTransports(settings *settings, poller transport.Poller, routes *routing.Follower) *transports {
	config := &settings.initial
	t := &transports{settings: settings, security: config.Security.ForService(func() api.Settings { return routes.Ring().View.Settings })}
	t.security.Poller = poller
	t.tcpDials, t.endTCPDials = context.WithCancel(context.Background())
	t.h1 = h1.New(h1.Config{Dial: t.dialNode, IdleMax: config.UpstreamIdleMax, IdleTimeout: config.UpstreamIdle})
	if config.Mux == MuxAuto {
		t.mux = mux.New(mux.Config{Dial: t.dialNode, Connections: config.MuxConnections, Fallback: t.h1})
	}
	t.h2c = h2c.New(h2c.Config{Dial: t.dialNode, Scheme: config.Security.Scheme(), Timeouts: t.nodeTimeouts, Stats: &t.h1.Stats})
	return t
}

// to chooses the transport by the node's address.
func (t *transports) to(to upstream.Target) upstream.Transport {
	switch _, h2c := api.SplitH2C(to.Address); {
	case h2c:
		return t.h2c
	case t.mux != nil:
		return t.mux
	default:
		return t.h1
	}
}

// dialNode connects to a node. With TLS it fails if another node is now at the address.
func (t *transports) dialNode(ctx context.Context, to upstream.Target) (net.Conn, error) {
	conn, err := t.dialTarget(ctx, to)
	if err != nil {
		return nil, err
	}
	userTimeout := upstream.UserTimeout(t.settings.current().Deadline)
	socket.SetKeepAlive(conn, userTimeout)
	if err := socket.SetUserTimeout(conn, userTimeout); err != nil {
		_ = conn.Close()
		return nil, err
	}
	t.conns.add(to, conn)
	return conn, nil
}

func (t *transports) dialTarget(ctx context.Context, to upstream.Target) (net.Conn, error) {
	node := transport.Identity{Role: transport.RoleNode, Name: string(to.Node)}
	address, h2c := api.SplitH2C(to.Address)
	if h2c {
		return t.security.ForNode(to.Address).Dial(ctx, address, node, transport.ProtocolH2)
	}
	return t.security.ForNode(to.Address).Dial(ctx, address, node)
}

// dialTCP connects to a node for a client of the TCP port. It never uses the cluster's TLS: the node would take the client for a proxy.
// The connection has no user timeout, because a server may stop reading for as long as it likes.
func (t *transports) dialTCP(to upstream.Target, limit time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(t.tcpDials, limit)
	defer cancel()
	plain := t.security
	plain.TLS = nil
	return plain.Dial(ctx, api.HostPort(to.Address), transport.Identity{})
}

// nodeTimeouts returns the limits for nodes that accept no data. One that only pauses has as long as for a part of a body.
func (t *transports) nodeTimeouts() h2c.Timeouts {
	config := t.settings.current()
	return h2c.Timeouts{Vanished: upstream.UserTimeout(config.Deadline), Paused: config.StreamTimeout}
}

// prepareNames looks up the names of a ring's nodes, before there are requests for them.
func (t *transports) prepareNames(ring *routing.Ring) {
	for _, node := range ring.View.Table.Nodes {
		t.settings.initial.Security.Resolver.Prepare(api.HostPort(node.Address))
	}
}

// responds reports whether a node responds to a request within downSilenceMax. If it accepts no connection, that counts as well,
// provided that its machine says so: a node that shuts down still serves the requests that it has.
func (t *transports) responds(to upstream.Target) bool {
	response, err := t.to(to).Send(to, &upstream.Request{
		Head:     []byte("OPTIONS * HTTP/1.1\r\nHost: " + api.HostPort(to.Address) + "\r\n\r\n"),
		Deadline: time.Now().Add(downSilenceMax), ResponseTimeout: downSilenceMax, StreamTimeout: downSilenceMax,
	})
	if err == nil {
		response.Close()
		return true
	}
	return failureStage(err) != upstream.TimedOut && !isUnreachable(err)
}

// respondsToTCP is responds for a node that may not speak HTTP. Only its machine is asked.
func (t *transports) respondsToTCP(to upstream.Target) bool {
	ctx, cancel := context.WithTimeout(t.tcpDials, downSilenceMax)
	defer cancel()
	return !isUnreachable(portcheck.Run(ctx, t.security, api.HostPort(to.Address)))
}

// isUnreachable reports whether connecting failed because nothing responded at the address.
func isUnreachable(err error) bool {
	var timeout net.Error
	return errors.As(err, &timeout) && timeout.Timeout() || errors.Is(err, syscall.EHOSTUNREACH) || errors.Is(err, syscall.ENETUNREACH)
}

// close ends all requests in flight.
func (t *transports) close() {
	if t.mux != nil {
		t.mux.Close()
	}
	t.endTCPDials()
	t.h2c.Close()
	t.h1.Close()
}
