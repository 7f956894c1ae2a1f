package nodesync

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/nodesync/decide"
)

const (
	lookupTimeout = 15 * time.Second // of all look-ups for one answer
	lookupsMax    = 32               // at the same time
)

// DNS is a source with the SRV records of a name, or with its A and AAAA records and a port.
type DNS struct {
	name     string
	port     uint16 // 0: SRV
	server   string // "": those of the system
	resolver *net.Resolver
}

// NewDNS returns the source for NAME or NAME:PORT. server is the host:port of a name server, or empty.
func NewDNS(name, server string) (DNS, error) {
	// Without StrictErrors, a failure under one search domain would lead to the records under the next one.
	d := DNS{name: strings.ToLower(name), server: server, resolver: &net.Resolver{PreferGo: true, StrictErrors: true, Dial: dialNameServer(server)}}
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
	d.name = strings.TrimSuffix(host, ".") + "." // the system's search domains are not for this server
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
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	if d.port == 0 {
		return d.readServices(ctx)
	}
	return d.readAddresses(ctx)
}

// readAddresses makes a server of each address. It looks up each kind by itself: a look-up of both hides that one has failed.
func (d DNS) readAddresses(ctx context.Context) (answer decide.Answer, err error) {
	var v4, v6 []netip.Addr
	var err4, err6 error
	var both errgroup.Group
	both.Go(func() error { v4, err4 = d.lookUp(ctx, "ip4", d.name); return err4 })
	both.Go(func() error { v6, err6 = d.lookUp(ctx, "ip6", d.name); return err6 })
	err = both.Wait()
	if err != nil && len(v4)+len(v6) == 0 {
		return answer, err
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
func (d DNS) readServices(ctx context.Context) (answer decide.Answer, err error) {
	_, records, err := d.resolver.LookupSRV(ctx, "", "", d.name)
	if isNotFound(err) {
		return answer, errors.New("the name has no SRV records; for its A and AAAA records, add a port")
	}
	if err != nil { // also if only some records are invalid
		return answer, d.describe(err)
	}
	ports := make(map[string][]uint16)
	for _, record := range records {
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
		lookups.Go(func() error { ips[i], failures[i] = d.addressOf(ctx, target); return nil })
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

// addressOf returns the lowest IPv4 address of a name. It returns one of IPv6 only if the name server says that there is none.
func (d DNS) addressOf(ctx context.Context, name string) (netip.Addr, error) {
	for _, network := range []string{"ip4", "ip6"} {
		ips, err := d.lookUp(ctx, network, name)
		if err != nil {
			return netip.Addr{}, err
		}
		if len(ips) > 0 {
			return ips[0], nil
		}
	}
	return netip.Addr{}, errors.New("it has neither A nor AAAA records")
}

// lookUp returns the sorted addresses of one kind. If the name server says that there are none, that is no error.
func (d DNS) lookUp(ctx context.Context, network, name string) ([]netip.Addr, error) {
	ips, err := d.resolver.LookupNetIP(ctx, network, name)
	if isNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, d.describe(err)
	}
	for i, ip := range ips {
		ips[i] = ip.Unmap()
	}
	slices.SortFunc(ips, netip.Addr.Compare)
	return slices.Compact(ips), nil
}

func isNotFound(err error) bool {
	failure, isOfDNS := errors.AsType[*net.DNSError](err)
	_, isOfOtherKind := errors.AsType[*net.AddrError](err) // /etc/hosts has the name
	return isOfDNS && failure.IsNotFound || isOfOtherKind
}

// describe names the server that was asked, and leaves out the local port, so that the same failure has the same words in each round.
func (d DNS) describe(err error) error {
	failure, isOfDNS := errors.AsType[*net.DNSError](err)
	if !isOfDNS {
		return err
	}
	server := d.server
	if server == "" {
		server = failure.Server
	}
	reason := failure.Err[strings.LastIndex(failure.Err, ": ")+1:]
	return fmt.Errorf("name server %s: %s", server, strings.TrimSpace(reason))
}
