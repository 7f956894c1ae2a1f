package forward

import (
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/http/h1"
	"github.com/stead-io/stead/internal/http/tunnel"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/http/wire"
)

// admitUpgrade reads which protocols the client offers to upgrade to. Protocols that are not forwarded are ignored, and so
// are those of an HTTP/1.0 client (RFC 9110, section 7.8). An upgrade with a body is refused, because servers disagree
// about which protocol the body belongs to.
func (c *clientRequest) admitUpgrade() *api.Problem {
	if len(c.head.Upgrade) == 0 || c.head.Minor == 0 {
		return nil
	}
	var values []string
	for i := range c.head.Fields {
		if field := &c.head.Fields[i]; field.Kind == wire.Upgrade {
			values = append(values, string(field.Value))
		}
	}
	c.protocols = tunnel.RequestedProtocols(values...)
	if len(c.protocols) > 0 && c.head.Length != 0 {
		return api.NewProblem(api.CodeUpgrade, "a request with a body cannot upgrade to %q", api.Truncate(strings.Join(c.protocols, ", ")))
	}
	return nil
}

// upgrade forwards the node's 101 (Switching Protocols) and makes a tunnel of the two connections, to be run once the
// exchange has ended. It returns false if the client has disconnected.
func (x *exchange) upgrade(response upstream.Response, via string) bool {
	head := response.Head()
	node, nodeEarly, protocol := h1.TakeUpgraded(response)
	if x.response.writeUpgrade(head, via, x.extra, protocol) != nil {
		_ = node.Close()
		return false
	}
	client, clientEarly := x.client.conn.Hijack()
	x.upgraded = &upgradedConn{
		Tunnel: tunnel.New(tunnel.Config{
			Client: tunnel.Endpoint{Conn: client, Early: clientEarly}, Node: tunnel.Endpoint{Conn: node, Early: nodeEarly},
			Protocol: protocol, Idle: x.handler.TunnelIdle, Pipes: x.handler.pipes,
		}),
		Placement: x.response.attempt.Placement,
		span:      x.trace.beginTunnel(x.route.forTrace(), protocol, x.client.forwarding.id),
	}
	return true
}
