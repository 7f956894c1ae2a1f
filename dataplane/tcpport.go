package dataplane

import (
	"errors"
	"io"
	"net"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/inbound"
	"github.com/stead-io/stead/dataplane/internal/ports"
	"github.com/stead-io/stead/internal/http/socket"
	"github.com/stead-io/stead/internal/routing"
)

// tcpPort serves the connections of Config.TCP: it finds each one's service and key, connects to the node, and runs a tunnel between the two.
type tcpPort struct {
	settings   *settings
	dispatcher *dispatcher
	server     *inbound.Server
	config     ports.TCPConfig
}

// serveTCP begins to serve Config.TCP, if there is such a port.
func (p *Proxy) serveTCP() {
	if p.ports.TCP == nil {
		return
	}
	port := &tcpPort{settings: &p.settings, dispatcher: &p.dispatcher, server: p.server, config: p.settings.initial.TCP}
	p.server.ServeRaw(p.ports.TCP, port.serve)
	p.logger.Info("proxy is serving TCP", "address", p.TCPAddr(), "key", port.config.Key)
	isSingle := p.Ready() == nil && !p.services.isSeveral()
	if port.config.Key == ports.TCPKeyServerName && isSingle && p.first.hosts.Table().IsEmpty() && !hasKeysForNames(p.first.routes.Ring()) {
		p.logger.Warn("no server name has a key, so the proxy refuses all TCP connections: " +
			"give the cluster a key rule such as host:{key}.example.com, or list hosts with stead domains add")
	}
}

// hasKeysForNames reports whether a server name that is not a listed host can lead to a node.
func hasKeysForNames(ring *routing.Ring) bool {
	isOnHost := func(rule api.KeyRule) bool { return rule.Source == api.KeyFromHost }
	return ring.View.Settings.NoKey != api.NoKeyReject || slices.ContainsFunc(ring.Rules, isOnHost)
}

// checkTCP returns an error if the proxy has a TCP port, and its only service's ring is known not to allow one.
func (p *Proxy) checkTCP() error {
	ring := p.first.routes.Ring()
	if p.ports.TCP == nil || ring == nil || allowsTCP(ring) || p.services.isSeveral() {
		return nil
	}
	return errors.New(tcpNeedsModeNone)
}

const tcpNeedsModeNone = "--tcp-listen needs a cluster with --state none: the nodes of other modes accept only HTTP"

// allowsTCP also protects nodes with state. Over the TCP port, a client could send them the headers of a proxy.
func allowsTCP(ring *routing.Ring) bool { return ring.View.Settings.State == api.StateNone }

// serve implements inbound.RawHandler.
func (p *tcpPort) serve(conn net.Conn, refusal error) {
	c := &tcpConn{port: p, client: ports.NewTCPClient(conn), started: time.Now()}
	if refusal == nil {
		limits := p.settings.current()
		refusal = c.client.ReadOpening(p.config.Key == ports.TCPKeyServerName, limits.HeadMax, limits.HeadTimeout)
	}
	if refusal == io.EOF {
		return // a balancer has checked that the port is open
	}
	socket.ResetOnClose(conn) // a client that gets no node must not take the end for an empty response
	c.chosen = p.dispatcher.choose(c.client.ServerName, nil)
	c.to.handler = c.chosen.handler
	if refusal != nil {
		c.chosen.isChosen, c.chosen.refusal = false, ports.OpeningProblem(refusal)
	}
	if c.chosen.service() != "" {
		defer p.dispatcher.leave(c.chosen)
		c.chosen.refusal = p.dispatcher.enter(c.chosen, p.server)
	}
	node, problem := c.connect()
	if problem != nil {
		c.refuse(problem)
		return
	}
	c.runTunnel(node)
}
