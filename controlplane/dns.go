package controlplane

import (
	"net"

	"github.com/stead-io/stead/controlplane/dns"
)

// openDNS opens the DNS sockets if an address is configured.
func (m *Member) openDNS() (err error) {
	if m.config.DNS.Listen == "" {
		return nil
	}
	m.dns, err = dns.Listen(dns.Config{
		Settings: m.config.DNS, Source: m, Logger: m.logger,
		Challenges: func() []string { return m.issuer.Challenges(m.State()) },
	})
	return err
}

// DNSAddr is the host:port at which this member answers DNS queries, "" if it does not.
func (m *Member) DNSAddr() string {
	if m.dns == nil {
		return ""
	}
	return m.dns.Addr()
}

// nameserverHost is the host for this member's name server record. It is the host of the DNS listener; if that listens on
// all addresses of the machine, it is the host at which others reach the API.
func (m *Member) nameserverHost() string {
	host, _, err := net.SplitHostPort(m.DNSAddr())
	if ip := net.ParseIP(host); err == nil && ip != nil && ip.IsUnspecified() {
		host, _, _ = net.SplitHostPort(firstNonEmpty(m.config.Advertise, m.APIAddr()))
	}
	return host
}
