package dataplane

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"

	"github.com/stead-io/stead/api/transport"
)

// ports are the listeners of a proxy.
type ports struct {
	clients, admin net.Listener
	https          net.Listener // nil without Config.HTTPSListen
	tcp            net.Listener // nil without Config.TCP

	address, adminAddress string // of clients and admin
}

// listen opens the ports, or uses those of the predecessor.
func (p *Proxy) listen() (opened ports, err error) {
	config := &p.settings.initial
	inherited := cmp.Or(config.Predecessor, new(Predecessor))
	defer inherited.close()
	wrappers, security := config.Trail.connWrappers(p), config.SecurityClients
	security.Poller = p.poller
	if p.seal != nil {
		security.Certificate = transport.CertificatesByName(p.dispatcher.certificateOf, security.Certificate)
	}
	if config.HTTPSListen != "" {
		if opened.https, err = listenOn(security, config.HTTPSListen, inherited.HTTPS, transport.ClientPolicy{}, wrappers...); err != nil {
			return ports{}, err
		}
		security = transport.Security{Insecure: true, Poller: p.poller}
	}
	opened.clients, err = listenOn(security, config.Listen, inherited.Clients, transport.ClientPolicy{}, wrappers...)
	if err == nil && config.TCP.Listen != "" {
		mayBeExposed := config.SecurityClients.Insecure || config.TCP.Key == TCPKeyServerName // those clients use TLS
		plain := transport.Security{Insecure: mayBeExposed, Poller: p.poller}
		opened.tcp, err = listenOn(plain, config.TCP.Listen, inherited.TCP, transport.ClientPolicy{}, wrappers...)
	}
	if errors.Is(err, transport.ErrExposed) {
		err = fmt.Errorf("%w; for the clients' port alone it is --insecure-clients", err)
	}
	if err == nil {
		opened.admin, err = listenOn(config.Security, config.AdminListen, inherited.Admin, transport.ClientPolicy{Internal: true})
	}
	if err != nil {
		return ports{}, errors.Join(err, opened.close())
	}
	opened.address, opened.adminAddress = opened.clients.Addr().String(), opened.admin.Addr().String()
	return opened, nil
}

func listenOn(security transport.Security, address string, inherited *os.File, clients transport.ClientPolicy, wrappers ...transport.ConnWrapper) (net.Listener, error) {
	if inherited != nil {
		return security.ListenFile(inherited, clients, wrappers...)
	}
	return security.ListenFor(address, clients, wrappers...)
}

func (p *ports) forClients() []net.Listener {
	return slices.DeleteFunc([]net.Listener{p.clients, p.https}, func(l net.Listener) bool { return l == nil })
}

func (p *ports) close() (err error) {
	for _, listener := range []net.Listener{p.clients, p.https, p.tcp, p.admin} {
		if listener != nil {
			err = errors.Join(err, listener.Close())
		}
	}
	return err
}

// HTTPSAddr returns host:port of Config.HTTPSListen, or "".
func (p *Proxy) HTTPSAddr() string { return listenerAddr(p.ports.https) }

// TCPAddr returns host:port of Config.TCP, or "".
func (p *Proxy) TCPAddr() string { return listenerAddr(p.ports.tcp) }

func listenerAddr(optional net.Listener) string {
	if optional == nil {
		return ""
	}
	return optional.Addr().String()
}

// clientScheme returns api.ProxyBeat.Scheme.
func (p *ports) clientScheme(config *Config) string {
	if p.https != nil || config.SecurityClients.Encrypted() || len(config.SealKey) > 0 || len(config.Trail.TrustedProxies) > 0 {
		return "https"
	}
	return "http"
}

// advertised returns the address at which clients reach the proxy. Its configuration may have an IPv4 address in brackets, so that
// it can be written in one way for both kinds of addresses.
func (p *ports) advertised(config *Config) string {
	if host, port, err := net.SplitHostPort(config.Advertise); err == nil {
		return net.JoinHostPort(host, port)
	}
	return p.address
}

// adminAdvertised returns the address of the admin port. If that listens on all interfaces, the host is the one that
// clients use.
func (p *ports) adminAdvertised(config *Config) string {
	host, port, err := net.SplitHostPort(p.adminAddress)
	if err != nil || !net.ParseIP(host).IsUnspecified() {
		return p.adminAddress
	}
	if public, _, err := net.SplitHostPort(p.advertised(config)); err == nil {
		host = public
	}
	return net.JoinHostPort(host, port)
}

// entrance returns api.ProxyBeat.Entrance.
func (p *ports) entrance(config *Config) string {
	if config.IsBehindBalancer || len(config.Trail.TrustedProxies) > 0 {
		return ""
	}
	host, plainPort, _ := net.SplitHostPort(p.advertised(config))
	_, securePort, _ := net.SplitHostPort(listenerAddr(p.https)) // it stays empty without such a port
	return net.JoinHostPort(host, cmp.Or(securePort, plainPort))
}
