package ports

import (
	"net"
	"net/netip"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/proxyproto"
)

// connWrappers returns wrappers for accepted connections. A wrapper reads the PROXY header of a balancer, before TLS and HTTP.
func (p *Ports) connWrappers(config Config) []transport.ConnWrapper {
	if len(config.Balancers) == 0 {
		return nil
	}
	reading := proxyproto.Config{Timeout: config.HeaderTimeout, Failed: func(conn *proxyproto.Conn, err error) {
		p.MissingHeaders.Add(1)
		config.Logger.Debug("trusted proxy sent no PROXY header", "peer", conn.RawRemoteAddr().String(), "error", err)
	}}
	return []transport.ConnWrapper{func(socket net.Conn) net.Conn {
		if !config.Balancers.Contain(AddressOf(socket.RemoteAddr())) {
			return socket
		}
		return proxyproto.New(socket, reading)
	}}
}

// AddressOf returns the IP address without port and zone.
func AddressOf(addr net.Addr) netip.Addr {
	if tcp, ok := addr.(*net.TCPAddr); ok {
		return tcp.AddrPort().Addr().Unmap().WithZone("")
	}
	return netip.Addr{}
}
