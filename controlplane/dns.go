package controlplane

import (
	"net"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/internal/dns"
)

// dnsSource implements dns.Source. The parts are made after the DNS server, because they need its address.
type dnsSource struct{ member *Member }

func (s dnsSource) Roster() *api.Roster            { return s.member.first.roster.Roster() }
func (s dnsSource) RosterChanged() <-chan struct{} { return s.member.first.roster.RosterChanged() }
func (s dnsSource) Nameservers() []dns.Nameserver  { return s.member.first.members.Nameservers() }

// openDNS opens the DNS sockets if an address is configured.
func (m *Member) openDNS() (err error) {
	if m.config.DNS.Listen == "" {
		return nil
	}
	m.dns, err = dns.Listen(dns.Config{
		Settings: m.config.DNS, Source: dnsSource{m}, Logger: m.logger,
		Challenges: func() []string { return m.issuer.Challenges(m.services.Cluster().All()...) },
	})
	if err != nil {
		return err
	}
	machine, _ := net.InterfaceAddrs() // without them, the warning follows
	m.nameserver = m.config.nameserverHost(m.DNSAddr(), m.APIAddr(), machine)
	if ip := net.ParseIP(m.nameserver); m.config.ACME.DNS && ip != nil && !isPublic(ip) {
		m.logger.Warn("a public CA cannot reach this name server: set --dns-advertise to its public address", "address", m.nameserver)
	}
	return nil
}

// DNSAddr is the host:port at which this member answers DNS queries, "" if it does not.
func (m *Member) DNSAddr() string {
	if m.dns == nil {
		return ""
	}
	return m.dns.Addr()
}

// nameserverHost is the host for this member's name server record: the advertised one, or else that of the DNS listener. If that listens
// on all addresses, it is the host at which others reach the API, except that a CA needs a public address of the machine.
func (c Config) nameserverHost(dnsAddr, apiAddr string, machine []net.Addr) string {
	host, _, _ := net.SplitHostPort(dnsAddr)
	if !net.ParseIP(host).IsUnspecified() || c.DNS.Advertise != "" {
		return firstNonEmpty(c.DNS.Advertise, host)
	}
	host, _, _ = net.SplitHostPort(firstNonEmpty(c.Advertise, apiAddr))
	if !c.ACME.DNS || isPublic(net.ParseIP(host)) {
		return host
	}
	for _, wantsIPv4 := range []bool{true, false} {
		for _, address := range machine {
			if own, isIP := address.(*net.IPNet); isIP && isPublic(own.IP) && (own.IP.To4() != nil) == wantsIPv4 {
				return own.IP.String()
			}
		}
	}
	return host
}

// sharedAddresses are private although net.IP does not say so (RFC 6598). Carriers and Tailscale use them.
var sharedAddresses = net.IPNet{IP: net.IP{100, 64, 0, 0}, Mask: net.CIDRMask(10, 32)}

func isPublic(ip net.IP) bool {
	return ip.IsGlobalUnicast() && !ip.IsPrivate() && !sharedAddresses.Contains(ip)
}
