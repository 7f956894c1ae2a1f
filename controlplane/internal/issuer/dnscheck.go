package issuer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
	"github.com/stead-io/stead/internal/domains"
	"github.com/stead-io/stead/internal/random"
)

const (
	// checkTimeout limits the lookup of a host together with the requests to its addresses.
	checkTimeout = 5 * time.Second
	// addressesMax is how many addresses of a host are asked.
	addressesMax = 8
)

// verdict says whether a CA's challenge for a host would reach this cluster.
type verdict struct {
	problem   string // empty: it would
	isCertain bool   // the CA would have the problem, too
}

// check tries what the CA will try. It uses up none of the CA's limits.
func (i *issuer) check(ctx context.Context, host *tenants.Domain, account int) verdict {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	switch {
	case host.SkipDNSCheck:
		return verdict{}
	case domains.IsWildcard(host.Host):
		return i.checkAlias(ctx, "_acme-challenge"+host.Host[1:])
	default:
		return i.checkAddresses(ctx, host.Host, account)
	}
}

func (i *issuer) checkAddresses(ctx context.Context, host string, account int) verdict {
	addresses, err := i.resolver.LookupNetIP(ctx, "ip", host+".")
	if isNotFound(err) {
		return verdict{host + " has no address in DNS: add a CNAME or A record that leads to the proxies", true}
	} else if err != nil {
		return verdict{problem: "the name servers of " + host + " fail, or do not respond"}
	}
	slices.SortFunc(addresses, netip.Addr.Compare)
	verdicts := make([]verdict, min(len(addresses), addressesMax))
	var asking sync.WaitGroup
	for n := range verdicts {
		asking.Go(func() { verdicts[n] = i.ask(ctx, host, addresses[n].Unmap(), account) })
	}
	asking.Wait()
	if n := slices.IndexFunc(verdicts, func(v verdict) bool { return v.isCertain }); n >= 0 {
		return verdicts[n] // the CA may choose any address
	}
	if slices.Contains(verdicts, verdict{}) { // another proxy may be down, or this machine may lack IPv6
		return verdict{}
	}
	return cmp.Or(verdicts...)
}

// ask sends a challenge to one address. A customer chooses the address, so it follows no redirect and quotes no response.
func (i *issuer) ask(ctx context.Context, host string, address netip.Addr, account int) verdict {
	leadsTo := func(what string) string { return fmt.Sprintf("%s leads to %s, which %s", host, address, what) }
	foreign := verdict{leadsTo("is not a proxy of this cluster: change or remove that DNS record"), true}
	token := random.Hex(16)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+netip.AddrPortFrom(address, i.httpPort).String()+domains.ChallengePath+token, nil)
	if err != nil || !address.IsGlobalUnicast() && !address.IsLoopback() {
		return foreign
	}
	request.Host = host
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return verdict{problem: leadsTo("does not respond on port 80")}
	}
	defer response.Body.Close()
	expected := i.Seal.ForAccount(account).ChallengeResponse(token)
	switch body, _ := io.ReadAll(io.LimitReader(response.Body, int64(len(expected))+1)); {
	case string(body) == expected:
		return verdict{}
	case strings.HasPrefix(string(body), token):
		return verdict{leadsTo("responds for another account: a proxy with another --seal-key, or another provider"), true}
	case response.StatusCode/100 == 3: // a CDN in front of the proxies may do that, and the CA follows
		return verdict{problem: leadsTo("redirects, and so is not a proxy of this cluster")}
	default:
		return foreign
	}
}

// checkAlias checks that the name for a wildcard's challenges leads to the members' zone.
func (i *issuer) checkAlias(ctx context.Context, name string) verdict {
	texts, err := i.resolver.LookupTXT(ctx, name+".")
	if slices.Contains(texts, i.marker()) {
		return verdict{}
	}
	return verdict{
		fmt.Sprintf("%s does not lead to the members' DNS: make it a CNAME of _acme-challenge.%s, and delegate that zone to them", name, strings.TrimSuffix(i.Zone, ".")),
		err == nil || isNotFound(err),
	}
}

// marker is a TXT record by which the leader knows its zone.
func (c Config) marker() string { return "stead-" + c.Seal.ID() }

// Challenges returns the TXT records for _acme-challenge in the members' zone.
func (c Config) Challenges(services ...*fsm.State) []string {
	if c.Zone == "" {
		return nil
	}
	texts := []string{c.marker()}
	for _, state := range services {
		for _, host := range state.Tenants().Domains().Hosts {
			if host.Order.Challenge != "" {
				texts = append(texts, host.Order.Challenge)
			}
		}
	}
	return texts
}

func isNotFound(err error) bool {
	lookup, isLookup := errors.AsType[*net.DNSError](err)
	return isLookup && lookup.IsNotFound
}
