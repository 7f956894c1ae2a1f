package dataplane

import (
	"cmp"
	"crypto/tls"
	"net"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/dataplane/internal/ports"
)

// listen opens the ports, or uses those of the predecessor.
func (p *Proxy) listen() (*ports.Ports, error) {
	initial := &p.settings.initial
	config := ports.Config{
		Listen: initial.Listen, HTTPSListen: initial.HTTPSListen, TCP: initial.TCP, AdminListen: initial.AdminListen, Advertise: initial.Advertise,
		Security: initial.Security, SecurityClients: initial.SecurityClients, HeaderTimeout: initial.HeadTimeout, Logger: p.logger,
	}
	config.SecurityClients.Poller = p.poller
	if p.seal != nil {
		config.SecurityClients.Certificate = p.certificates()
	}
	if initial.Trail.ProxyProtocol {
		config.Balancers = initial.Trail.TrustedProxies
	}
	if old := initial.Predecessor; old != nil {
		config.Inherited = ports.Files{Clients: old.Clients, Admin: old.Admin, HTTPS: old.HTTPS, TCP: old.TCP}
	}
	return ports.Open(config)
}

// certificates returns those of the listed hosts, and for all other names the configured one.
func (p *Proxy) certificates() *transport.Certificate {
	listed := func(name string) (*tls.Certificate, error) { return p.dispatcher.CertificateOf(name) } // the ports open before the dispatcher
	return transport.CertificatesByName(listed, p.settings.initial.SecurityClients.Certificate)
}

// certifiedNames returns the names in the certificate that a client gets for a name.
func (p *Proxy) certifiedNames(name string) []string { return p.certificates().Names(name) }

// Addr returns host:port of the clients' port.
func (p *Proxy) Addr() string { return p.ports.Address }

// AdminAddr returns host:port of the admin port.
func (p *Proxy) AdminAddr() string { return p.ports.AdminAddress }

// HTTPSAddr returns host:port of Config.HTTPSListen, or "".
func (p *Proxy) HTTPSAddr() string { return ports.Addr(p.ports.HTTPS) }

// TCPAddr returns host:port of Config.TCP, or "".
func (p *Proxy) TCPAddr() string { return ports.Addr(p.ports.TCP) }

// clientScheme returns api.ProxyBeat.Scheme.
func (p *Proxy) clientScheme() string {
	config := &p.settings.initial
	if p.ports.HTTPS != nil || config.SecurityClients.Encrypted() || len(config.SealKey) > 0 || len(config.Trail.TrustedProxies) > 0 {
		return "https"
	}
	return "http"
}

// entrance returns api.ProxyBeat.Entrance.
func (p *Proxy) entrance() string {
	if config := &p.settings.initial; config.IsBehindBalancer || len(config.Trail.TrustedProxies) > 0 {
		return ""
	}
	host, plainPort, _ := net.SplitHostPort(p.ports.Advertised())
	_, securePort, _ := net.SplitHostPort(p.HTTPSAddr()) // it stays empty without such a port
	return net.JoinHostPort(host, cmp.Or(securePort, plainPort))
}
