package nodesync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sync/errgroup"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/nodesync/decide"
)

const (
	lookupTimeout = 15 * time.Second // of all look-ups for one answer
	lookupsMax    = 32               // at the same time
	// listNetwork is for the queries that list the servers. Over UDP, Consul sends a random part of a long list, and does not say so.
	listNetwork = "tcp"
)

// Errors for a name of which the name server says that it has no such records.
var (
	errNoServices  = errors.New("the name has no SRV records; for its A and AAAA records, add a port")
	errNoAddresses = errors.New("the name has neither A nor AAAA records")
)

// DNS is a source with the SRV records of a name, or with its A and AAAA records and a port.
type DNS struct {
	name   string
	port   uint16 // 0: SRV
	server string // "": those of the system
}

// NewDNS returns the source for NAME or NAME:PORT. server is the host:port of a name server, or empty.
func NewDNS(name, server string) (DNS, error) {
	d := DNS{name: strings.ToLower(name), server: server}
	host, port, hasPort := strings.Cut(d.name, ":")
	number, err := strconv.ParseUint(port, 10, 16)
	_, errAsIP := netip.ParseAddr(host)
	isName := errAsIP != nil && api.ValidateAddress(strings.TrimSuffix(host, ".")+":1") == nil
	if !isName || hasPort && (err != nil || number == 0) {
		return d, fmt.Errorf("%q is neither the name of SRV records, such as _http._tcp.web.example.com, nor a name with a port", api.Truncate(name))
	}
	d.name, d.port = host, uint16(number)
	if server == "" {
		return d, nil
	}
	return d, api.ValidateAddress(server)
}

// Name implements Source.
func (d DNS) Name() string {
	name := "dns:" + strings.TrimSuffix(d.name, ".")
	if d.port == 0 {
		return name
	}
	return fmt.Sprintf("%s:%d", name, d.port)
}

// Read implements Source.
func (d DNS) Read(ctx context.Context) (decide.Answer, error) {
	servers, err := openNameServers(d.server)
	if err != nil {
		return decide.Answer{}, err
	}
	return d.readFrom(ctx, servers)
}

// readFrom returns the records under the first search domain that has any. A failure ends the search: the next domain has other servers.
func (d DNS) readFrom(ctx context.Context, servers nameServers) (answer decide.Answer, err error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	read := d.readAddresses
	if d.port == 0 {
		read = readServices
	}
	for _, name := range servers.fullNames(d.name) {
		answer, err = read(ctx, servers, name)
		if err != errNoServices && err != errNoAddresses {
			break
		}
	}
	answer.IsSample = true // Route 53, for one, sends at most eight records
	return answer, err
}

// readAddresses makes a server of each address.
func (d DNS) readAddresses(ctx context.Context, servers nameServers, name string) (answer decide.Answer, err error) {
	var v4, v6 []netip.Addr
	var err4, err6 error
	var both errgroup.Group
	both.Go(func() error { v4, err4 = servers.addresses(ctx, listNetwork, name, dns.TypeA); return err4 })
	both.Go(func() error { v6, err6 = servers.addresses(ctx, listNetwork, name, dns.TypeAAAA); return err6 })
	err = both.Wait()
	if len(v4)+len(v6) == 0 {
		return answer, cmp.Or(err, errNoAddresses)
	}
	if err != nil {
		answer.LacksIPv4, answer.LacksIPv6 = err4 != nil, err6 != nil
		answer.Failures = []string{fmt.Sprintf("%s has only one of A and AAAA, so nodes of the other kind stay: %v", d.Name(), err)}
	}
	for _, ip := range slices.Concat(v4, v6) {
		address := netip.AddrPortFrom(ip, d.port).String()
		answer.Servers = append(answer.Servers, decide.Server{ID: idOfAddress(address), Address: address})
	}
	return answer, nil
}

// readServices makes a server of each SRV record, whatever its priority and weight.
func readServices(ctx context.Context, servers nameServers, name string) (answer decide.Answer, err error) {
	records, err := servers.ask(ctx, listNetwork, name, dns.TypeSRV)
	records = slices.DeleteFunc(records, func(record dns.RR) bool { return record.Header().Rrtype != dns.TypeSRV })
	if len(records) == 0 {
		return answer, cmp.Or(err, errNoServices)
	}
	ports := make(map[string][]uint16)
	for _, record := range records {
		record := record.(*dns.SRV)
		target := strings.ToLower(record.Target)
		if target != "." && record.Port != 0 && !slices.Contains(ports[target], record.Port) {
			ports[target] = append(ports[target], record.Port)
		}
	}
	targets := slices.Sorted(maps.Keys(ports))
	ips, failures := make([]netip.Addr, len(targets)), make([]error, len(targets))
	var lookups errgroup.Group
	lookups.SetLimit(lookupsMax)
	for i, target := range targets {
		lookups.Go(func() error { ips[i], failures[i] = servers.addressOf(ctx, target); return nil })
	}
	_ = lookups.Wait() // failures has the errors
	for i, target := range targets {
		addTarget(&answer, strings.TrimSuffix(target, "."), ports[target], ips[i], failures[i])
	}
	return answer, nil
}

// addTarget adds the servers of one target. Its name is the id, so the port can change too. Only a target with several ports has them in its ids.
func addTarget(answer *decide.Answer, name string, ports []uint16, ip netip.Addr, failure error) {
	if failure != nil {
		answer.Failures = append(answer.Failures, fmt.Sprintf("%s has no known address, so its node stays as it is: %v", name, failure))
	}
	for _, port := range ports {
		server := decide.Server{ID: idOfName(name), Alias: idOfName(fmt.Sprintf("%s-%d", name, port)), Address: netip.AddrPortFrom(ip, port).String()}
		if len(ports) > 1 {
			server.ID, server.Alias = server.Alias, server.ID
		}
		if failure != nil {
			answer.Unresolved = append(answer.Unresolved, server.ID, server.Alias)
		} else {
			answer.Servers = append(answer.Servers, server)
		}
	}
}
