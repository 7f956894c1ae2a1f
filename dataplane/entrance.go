package dataplane

import (
	"cmp"
	"net"
)

// entrance returns api.ProxyBeat.Entrance.
func (p *Proxy) entrance() string {
	if config := p.currentConfig(); config.IsBehindBalancer || len(config.Trail.TrustedProxies) > 0 {
		return ""
	}
	host, plainPort, _ := net.SplitHostPort(p.advertised())
	_, securePort, _ := net.SplitHostPort(p.HTTPSAddr()) // it stays empty without such a port
	return net.JoinHostPort(host, cmp.Or(securePort, plainPort))
}
