package site

import (
	"cmp"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/domains"
)

// HostState is what the table of listed hosts says about a name.
type HostState int

// Values of HostState.
const (
	HostPlain     HostState = iota // the table has no certificate for it
	HostCertified                  // the proxies serve its certificate, or that of a wildcard
	HostBroken                     // the proxies redirect to HTTPS, but the certificate has expired or cannot be opened
	HostElsewhere                  // it has no certificate, because its DNS does not lead to the cluster
)

// Link returns a link that opens a key's site, or "" if there is none. It tries the key's listed hosts, and then the key rules as [URL]
// does. It prefers HTTPS, and takes a host that leads elsewhere last: only the leader may be unable to reach it.
func Link(settings api.Settings, key []byte, listed []string, proxies []api.Proxy, stateOf func(host string) HostState) string {
	proxy := firstProxy(proxies)
	var secure, plain, doubtful string
	for _, candidate := range append(slices.Clone(listed), "") {
		parsed, err := url.Parse(URL(settings, key, candidate, Entrance{proxy.Scheme, proxy.Entrance}))
		if err != nil || parsed.Host == "" {
			continue
		}
		host := strings.ToLower(parsed.Hostname())
		state := stateOf(host)
		entrance := entranceFor(proxy, host, state)
		switch link := URL(settings, key, candidate, entrance); {
		case state == HostElsewhere:
			doubtful = cmp.Or(doubtful, link)
		case entrance.Scheme == "https":
			secure = cmp.Or(secure, link)
		default:
			plain = cmp.Or(plain, link)
		}
	}
	return cmp.Or(secure, plain, doubtful)
}

// firstProxy returns the first proxy that serves, or the zero value. One with HTTPS counts first, as in Scheme.
func firstProxy(proxies []api.Proxy) (first api.Proxy) {
	for _, proxy := range proxies {
		switch {
		case proxy.Status != api.ProxyUp, proxy.CutOff != "":
		case proxy.Scheme == "https":
			return proxy
		case proxy.Scheme == "http" && first.Scheme == "":
			first = proxy
		}
	}
	return first
}

// entranceFor returns where a proxy serves a host to a browser, or the zero value.
func entranceFor(proxy api.Proxy, host string, state HostState) Entrance {
	usual, table := Entrance{proxy.Scheme, proxy.Entrance}, cmp.Or(proxy.Domains, new(api.ProxyDomains))
	isBehindGateway := proxy.Entrance == ""
	isCovered := slices.ContainsFunc(proxy.CertifiedNames, func(name string) bool {
		return strings.EqualFold(name, host) || strings.EqualFold(name, domains.WildcardAbove(host))
	})
	switch {
	case proxy.Scheme != "https", state == HostCertified:
		return usual
	case state == HostBroken && table.Seal != "":
		return Entrance{}
	case isCovered:
		return usual
	case table.HTTPS && isBehindGateway:
		return Entrance{Scheme: "http"}
	case table.HTTPS:
		return Entrance{"http", proxy.Address}
	case isBehindGateway, proxy.CertifiedNames == nil, net.ParseIP(host) != nil: // it is not known what the certificate covers
		return usual
	}
	return Entrance{}
}
