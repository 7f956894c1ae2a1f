package forward

import (
	"io"
	"net"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/inbound"
	"github.com/stead-io/stead/dataplane/internal/ports"
	"github.com/stead-io/stead/internal/http/socket"
	"github.com/stead-io/stead/internal/routing"
)

// tcpPort serves the connections of the TCP port: it finds each one's service and key, connects to the node, and runs a tunnel between the two.
type tcpPort struct {
	dispatcher *Dispatcher
	server     *inbound.Server
	config     ports.TCPConfig
}

// ServeTCP has a server accept the clients of the TCP port.
func (d *Dispatcher) ServeTCP(server *inbound.Server, listener net.Listener, config ports.TCPConfig) {
	port := &tcpPort{dispatcher: d, server: server, config: config}
	server.ServeRaw(listener, port.serve)
}

// TcpNeedsModeNone says why AllowsTCP has refused a ring.
const TcpNeedsModeNone = "--tcp-listen needs a cluster with --state none: the nodes of other modes accept only HTTP"

// AllowsTCP reports whether clients of the TCP port may reach the nodes of a ring. It protects nodes with state: a
// client could send them the headers of a proxy.
func AllowsTCP(ring *routing.Ring) bool { return ring.View.Settings.State == api.StateNone }

// serve implements inbound.RawHandler.
func (p *tcpPort) serve(conn net.Conn, refusal error) {
	c := &tcpConn{port: p, client: ports.NewTCPClient(conn), started: time.Now()}
	if refusal == nil {
		limits := p.dispatcher.shared.limits.Load()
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
