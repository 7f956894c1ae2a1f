package dataplane

import (
	"net"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/proxyproto"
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

// countMissingHeader counts a connection that was closed because it did not begin with a PROXY header.
func (p *Proxy) countMissingHeader(conn *proxyproto.Conn, err error) {
	p.missingHeaders.Add(1)
	p.logger.Debug("trusted proxy sent no PROXY header", "peer", conn.RawRemoteAddr().String(), "error", err)
}
