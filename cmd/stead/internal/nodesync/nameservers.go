package nodesync

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"
)

const (
	resolverFile = "/etc/resolv.conf"
	queryTimeout = 3 * time.Second
	queryRounds  = 2 // over all name servers
)

// nameServers answer queries. Package net's resolver cannot give a list that is the same on all machines: it prefers /etc/hosts, where
// Debian has 127.0.1.1 for the machine's own name, and it may find A and AAAA under different search domains.
type nameServers struct{ *dns.ClientConfig }

// openNameServers returns the name server at host:port, which has no search domains. If address is empty, it returns those of the system.
func openNameServers(address string) (nameServers, error) {
	if address != "" {
		host, port, err := net.SplitHostPort(address)
		return nameServers{&dns.ClientConfig{Servers: []string{host}, Port: port}}, err
	}
	config, err := dns.ClientConfigFromFile(resolverFile)
	if err == nil && len(config.Servers) == 0 {
		err = errors.New(resolverFile + " names no name server")
	}
	return nameServers{config}, err
}

// fullNames returns what a name can stand for, in the order in which to ask.
func (n nameServers) fullNames(name string) []string {
	return slices.DeleteFunc(n.NameList(name), func(full string) bool {
		_, isValid := dns.IsDomainName(full) // systemd writes the search domain "."
		return !isValid
	})
}

// ask returns the records in the first response that is no failure. If the name server says that there are none, that is no error.
func (n nameServers) ask(ctx context.Context, network, name string, kind uint16) (records []dns.RR, err error) {
	for _, host := range slices.Repeat(n.Servers, queryRounds) {
		server := net.JoinHostPort(host, n.Port)
		records, err = exchange(ctx, network, server, new(dns.Msg).SetQuestion(name, kind))
		if err == nil {
			return records, nil
		}
		// Without the local port, the same failure has the same words in each round.
		reason := err.Error()[strings.LastIndex(err.Error(), ": ")+1:]
		err = fmt.Errorf("name server %s, asked for %s over %s: %s", server, name, strings.ToUpper(network), strings.TrimSpace(reason))
	}
	return nil, err
}

func exchange(ctx context.Context, network, server string, query *dns.Msg) ([]dns.RR, error) {
	client := dns.Client{Net: network, Timeout: queryTimeout}
	response, _, err := client.ExchangeContext(ctx, query, server)
	isTruncated := response != nil && response.Truncated // a record that is cut off is an error too
	switch {
	case isTruncated && network == "udp":
		return exchange(ctx, "tcp", server, query)
	case isTruncated:
		return nil, errors.New("the response is truncated")
	case err != nil:
		return nil, err
	case response.Rcode == dns.RcodeNameError:
		return nil, nil
	case response.Rcode != dns.RcodeSuccess:
		return nil, fmt.Errorf("it responds with %s", dns.RcodeToString[response.Rcode])
	case len(response.Answer) == 0 && !response.Authoritative && !response.RecursionAvailable:
		return nil, errors.New("it neither has the zone nor asks other servers")
	}
	return response.Answer, nil
}

// addresses returns the sorted addresses in the A or AAAA records of a name.
func (n nameServers) addresses(ctx context.Context, network, name string, kind uint16) (ips []netip.Addr, err error) {
	records, err := n.ask(ctx, network, name, kind)
	for _, record := range records {
		var ip netip.Addr
		switch record := record.(type) {
		case *dns.A:
			ip, _ = netip.AddrFromSlice(record.A)
		case *dns.AAAA:
			ip, _ = netip.AddrFromSlice(record.AAAA)
		}
		if ip.IsValid() {
			ips = append(ips, ip.Unmap())
		}
	}
	slices.SortFunc(ips, netip.Addr.Compare)
	return slices.Compact(ips), err
}

// addressOf returns the lowest IPv4 address of a name. It returns one of IPv6 only if the name server says that there is none.
func (n nameServers) addressOf(ctx context.Context, name string) (netip.Addr, error) {
	for _, kind := range []uint16{dns.TypeA, dns.TypeAAAA} {
		ips, err := n.addresses(ctx, "udp", name, kind)
		if err != nil {
			return netip.Addr{}, err
		}
		if len(ips) > 0 {
			return ips[0], nil
		}
	}
	return netip.Addr{}, errors.New("it has neither A nor AAAA records")
}
