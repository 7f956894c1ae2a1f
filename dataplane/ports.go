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
}

// listen opens the ports, or uses those of the predecessor.
func (p *Proxy) listen() (opened ports, err error) {
	config := &p.initialConfig
	inherited := cmp.Or(config.Predecessor, new(Predecessor))
	defer inherited.close()
	wrappers, security := config.Trail.connWrappers(p), config.SecurityClients
	if p.seal != nil {
		security.Certificate = transport.CertificatesByName(p.certificateOf, security.Certificate)
	}
	if config.HTTPSListen != "" {
		if opened.https, err = listenOn(security, config.HTTPSListen, inherited.HTTPS, transport.ClientPolicy{}, wrappers...); err != nil {
			return ports{}, err
		}
		security = transport.Security{Insecure: true}
	}
	opened.clients, err = listenOn(security, config.Listen, inherited.Clients, transport.ClientPolicy{}, wrappers...)
	if errors.Is(err, transport.ErrExposed) {
		err = fmt.Errorf("%w; for the clients' port alone it is --insecure-clients", err)
	}
	if err == nil {
		opened.admin, err = listenOn(config.Security, config.AdminListen, inherited.Admin, transport.ClientPolicy{Internal: true})
	}
	if err != nil {
		return ports{}, errors.Join(err, opened.close())
	}
	return opened, nil
}

func listenOn(security transport.Security, address string, inherited *os.File, clients transport.ClientPolicy, wrappers ...transport.ConnWrapper) (net.Listener, error) {
	if inherited != nil {
		return security.ListenFile(inherited, clients, wrappers...)
	}
	return security.ListenFor(address, clients, wrappers...)
}

func (p ports) forClients() []net.Listener {
	return slices.DeleteFunc([]net.Listener{p.clients, p.https}, func(l net.Listener) bool { return l == nil })
}

func (p ports) close() (err error) {
	for _, listener := range []net.Listener{p.clients, p.https, p.admin} {
		if listener != nil {
			err = errors.Join(err, listener.Close())
		}
	}
	return err
}

// HTTPSAddr returns host:port of Config.HTTPSListen, or "".
func (p *Proxy) HTTPSAddr() string {
	if p.ports.https == nil {
		return ""
	}
	return p.ports.https.Addr().String()
}
