package forward

import (
	"errors"
	"net"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/placement"
	"github.com/stead-io/stead/dataplane/internal/ports"
	"github.com/stead-io/stead/internal/http/tunnel"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/shardkey"
)

// tcpConn is a connection of the TCP port on its way to a node. It implements sender.
type tcpConn struct {
	port    *tcpPort
	client  ports.TCPClient
	started time.Time

	chosen   dispatch
	to       destination
	deadline time.Time // for finding a node that accepts the connection
	retries  int
}

// connect connects to the key's node. Nothing is sent before that has succeeded, so it can try again as for any request.
func (c *tcpConn) connect() (net.Conn, *api.Problem) {
	c.deadline = time.Now().Add(c.to.handler.limits.Load().Deadline)
	retry := redial{to: &c.to, sender: c, deadline: &c.deadline}
	problem := c.reroute()
	for problem == nil {
		to := placement.TargetOf(c.to.node)
		if !retry.allowed(to) {
			problem = retry.retryBreakerOpen()
			continue
		}
		node, err := c.dial(to)
		if err == nil {
			return node, nil
		}
		problem = retry.retryConnect()
		if problem == nil {
			c.retries++
			c.to.handler.metrics.retries.Add(1)
			c.to.handler.Nodes.Of(to.Node).Retries.Add(1)
		}
	}
	return nil, problem
}

// reroute finds key, slot and node by the current ring.
func (c *tcpConn) reroute() *api.Problem {
	if c.chosen.refusal != nil {
		return c.chosen.refusal
	}
	ring, problem := c.chosen.ring()
	if problem != nil {
		return problem
	}
	c.to.ring = ring
	if !AllowsTCP(c.to.ring) {
		return api.NewProblem(api.CodeForbidden, TcpNeedsModeNone)
	}
	key, problem := c.findKey()
	if problem != nil {
		return problem
	}
	return c.to.locate(key, false, c.started)
}

func (*tcpConn) bodyLost() bool { return false }

// findKey returns the key of the connection, or nil if any node may get it.
func (c *tcpConn) findKey() ([]byte, *api.Problem) {
	if c.port.config.Key == ports.TCPKeyClientIP {
		return c.addressKey(), nil
	}
	hosts := c.to.handler.Hosts.Table()
	if hosts == nil {
		return nil, noHosts()
	}
	name := c.client.ServerName
	key, err := shardkey.FromServerName(c.to.ring.Rules, name, hosts.Find(name).Key())
	if err != shardkey.ErrNoKey {
		problem, _ := errors.AsType[*api.Problem](err)
		return key, problem
	}
	switch c.to.ring.View.Settings.NoKey {
	case api.NoKeyAny, api.NoKeyNew: // no node could read the key
		return nil, nil
	case api.NoKeySticky: // the address stands in for the cookie
		return c.addressKey(), nil
	}
	if len(name) == 0 {
		return nil, api.NewProblem(api.CodeNoKey, "the TLS hello has no server name")
	}
	return nil, api.NewProblem(api.CodeNoKey, "the server name is not a listed host, and no key rule on hosts applies to it")
}

func (c *tcpConn) addressKey() []byte { return c.client.Ends.Source.Addr().AppendTo(nil) }

// dial makes one attempt to connect, and records the outcome.
func (c *tcpConn) dial(to upstream.Target) (net.Conn, error) {
	h := c.to.handler
	limit := time.Until(c.deadline)
	if shorter := c.to.cache.dialTimeout(); shorter > 0 {
		limit = min(limit, shorter)
	}
	node, err := h.Transports.DialTCP(to, limit)
	ofAll, ofNode := &h.Transports.H1.Stats, &h.Nodes.Of(to.Node).Transport
	if err == nil {
		ofAll.Connects.Add(1)
		ofNode.Connects.Add(1)
	} else {
		ofAll.ConnectFailures.Add(1)
		ofNode.ConnectFailures.Add(1)
		err = &upstream.Failure{Stage: upstream.NotConnected, Err: err}
	}
	c.to.recordResult(to, err)
	return node, err
}

// runTunnel passes bytes until the connection has ended.
func (c *tcpConn) runTunnel(node net.Conn) {
	h, metrics := c.to.handler, c.to.handler.metrics.tcp
	c.count(nil)
	passing := &upgradedConn{
		Tunnel: tunnel.New(tunnel.Config{
			Client:   tunnel.Endpoint{Conn: c.client.Conn, Early: c.client.TakeForNode(c.port.config.ProxyProtocol), Sent: &metrics.toClients},
			Node:     tunnel.Endpoint{Conn: node, Sent: &metrics.toNodes},
			Protocol: tunnel.TCP, Idle: h.TunnelIdle, Pipes: h.pipes,
		}),
		Placement: c.to.placement(placement.TargetOf(c.to.node)),
	}
	passing.IsTCP = true
	c.to.ring, c.to.cache = nil, cacheRoute{} // a connection may outlast many rings
	reason := h.tunnels.run(passing, h.Routes.RingHolder)
	c.logTunnel(passing.Tunnel, reason)
}

// refuse ends a connection that has no node.
func (c *tcpConn) refuse(problem *api.Problem) {
	c.count(problem)
	c.logProblem(problem)
	c.client.Tell(problem)
}
