// Package ports opens the ports of a proxy, or takes them over from the process that it replaces. It reads what comes before a
// protocol: the PROXY header of a balancer, and at the TCP port the hello of TLS.
//
// It accepts no connection itself, and knows neither services nor nodes. Its invariant: only the networks of Config.Balancers can name
// another client than themselves.
package ports

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/http/forwarded"
)

// Config says which ports a proxy has. Each address is host:port.
type Config struct {
	// Listen is for clients. It has TLS only if there is no HTTPSListen.
	Listen string
	// HTTPSListen is for clients with TLS. Empty: there is none.
	HTTPSListen string
	TCP         TCPConfig
	AdminListen string
	// Advertise is where clients reach Listen. Empty: the address listened on.
	Advertise string
	// Security is for the admin port.
	Security transport.Security
	// SecurityClients has the certificates for clients, and the poller for their connections.
	SecurityClients transport.Security
	// Balancers are the networks whose connections must begin with a PROXY header, within HeaderTimeout.
	Balancers     forwarded.Networks
	HeaderTimeout time.Duration
	// Inherited has the sockets of a predecessor, which are used in place of the addresses.
	Inherited Files
	Logger    *slog.Logger
}

// Files are copies of the listening sockets, with which another process takes the ports over. Each may be nil.
type Files struct{ Clients, Admin, HTTPS, TCP *os.File }

func (f Files) close() {
	for _, file := range []*os.File{f.Clients, f.Admin, f.HTTPS, f.TCP} {
		_ = file.Close()
	}
}

// Ports are the listeners of a proxy.
type Ports struct {
	Clients, Admin net.Listener
	HTTPS          net.Listener // nil without Config.HTTPSListen
	TCP            net.Listener // nil without Config.TCP

	Address, AdminAddress string        // of Clients and Admin
	MissingHeaders        atomic.Uint64 // connections closed because they had no PROXY header

	advertise string
}

// Open opens the ports. It closes the inherited files.
func Open(config Config) (_ *Ports, err error) {
	defer config.Inherited.close()
	opened := &Ports{advertise: config.Advertise}
	wrappers, security, inherited := opened.connWrappers(config), config.SecurityClients, config.Inherited
	if config.HTTPSListen != "" {
		if opened.HTTPS, err = listenOn(security, config.HTTPSListen, inherited.HTTPS, transport.ClientPolicy{}, wrappers...); err != nil {
			return nil, err
		}
		security = transport.Security{Insecure: true, Poller: security.Poller}
	}
	opened.Clients, err = listenOn(security, config.Listen, inherited.Clients, transport.ClientPolicy{}, wrappers...)
	if err == nil && config.TCP.Listen != "" {
		mayBeExposed := config.SecurityClients.Insecure || config.TCP.Key == TCPKeyServerName // those clients use TLS
		plain := transport.Security{Insecure: mayBeExposed, Poller: security.Poller}
		opened.TCP, err = listenOn(plain, config.TCP.Listen, inherited.TCP, transport.ClientPolicy{}, wrappers...)
	}
	if errors.Is(err, transport.ErrExposed) {
		err = fmt.Errorf("%w; for the clients' port alone it is --insecure-clients", err)
	}
	if err == nil {
		opened.Admin, err = listenOn(config.Security, config.AdminListen, inherited.Admin, transport.ClientPolicy{Internal: true})
	}
	if err != nil {
		return nil, errors.Join(err, opened.Close())
	}
	opened.Address, opened.AdminAddress = opened.Clients.Addr().String(), opened.Admin.Addr().String()
	return opened, nil
}

func listenOn(security transport.Security, address string, inherited *os.File, clients transport.ClientPolicy, wrappers ...transport.ConnWrapper) (net.Listener, error) {
	if inherited != nil {
		return security.ListenFile(inherited, clients, wrappers...)
	}
	return security.ListenFor(address, clients, wrappers...)
}

// ForClients returns the listeners for clients of HTTP.
func (p *Ports) ForClients() []net.Listener {
	return slices.DeleteFunc([]net.Listener{p.Clients, p.HTTPS}, func(l net.Listener) bool { return l == nil })
}

// Close closes the listeners of a proxy that has not begun to serve them.
func (p *Ports) Close() (err error) {
	for _, listener := range []net.Listener{p.Clients, p.HTTPS, p.TCP, p.Admin} {
		if listener != nil {
			err = errors.Join(err, listener.Close())
		}
	}
	return err
}

// Addr returns host:port of a listener, or "" for nil.
func Addr(optional net.Listener) string {
	if optional == nil {
		return ""
	}
	return optional.Addr().String()
}

// Advertised returns the address at which clients reach the proxy. Its configuration may have an IPv4 address in brackets, so that
// it can be written in one way for both kinds of addresses.
func (p *Ports) Advertised() string {
	if host, port, err := net.SplitHostPort(p.advertise); err == nil {
		return net.JoinHostPort(host, port)
	}
	return p.Address
}

// AdminAdvertised returns the address of the admin port. If that listens on all interfaces, the host is the one that
// clients use.
func (p *Ports) AdminAdvertised() string {
	host, port, err := net.SplitHostPort(p.AdminAddress)
	if err != nil || !net.ParseIP(host).IsUnspecified() {
		return p.AdminAddress
	}
	if public, _, err := net.SplitHostPort(p.Advertised()); err == nil {
		host = public
	}
	return net.JoinHostPort(host, port)
}

// File returns a copy of a listening socket, or nil for nil.
func File(optional net.Listener) (*os.File, error) {
	if optional == nil {
		return nil, nil
	}
	return transport.ListenerFile(optional)
}
