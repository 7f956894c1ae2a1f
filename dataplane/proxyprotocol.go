package dataplane

import (
	"net"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/dataplane/internal/proxyproto"
)

// connWrappers returns wrappers for accepted connections. If the PROXY protocol is configured, connections from trusted
// proxies must begin with a PROXY header, and a wrapper reads it, before TLS and HTTP.
func (c ForwardingConfig) connWrappers(p *Proxy) []transport.ConnWrapper {
	if !c.ProxyProtocol {
		return nil
	}
	config := proxyproto.Config{Timeout: p.settings.initial.HeadTimeout, Failed: p.countMissingHeader}
	return []transport.ConnWrapper{func(socket net.Conn) net.Conn {
		if !c.TrustedProxies.Contain(addressOf(socket.RemoteAddr())) {
			return socket
		}
		return proxyproto.New(socket, config)
	}}
}

// SkipProxyHeaders returns a listener whose connections may begin with a PROXY header, which they drop. Some balancers send one with
// their health checks, to any port.
func SkipProxyHeaders(listener net.Listener) net.Listener { return proxyproto.Skip(listener) }

// countMissingHeader counts a connection that was closed because it did not begin with a PROXY header.
func (p *Proxy) countMissingHeader(conn *proxyproto.Conn, err error) {
	p.missingHeaders.Add(1)
	p.logger.Debug("trusted proxy sent no PROXY header", "peer", conn.RawRemoteAddr().String(), "error", err)
}
