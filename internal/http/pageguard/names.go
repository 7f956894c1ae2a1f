package pageguard

import (
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
)

// privateDomains are not in the public DNS, so only the local network can give their names an address.
var privateDomains = []string{".internal", ".local", ".home.arpa", ".home", ".corp", ".lan", ".svc"}

// CheckName is the half of Check that refuses DNS rebinding. It takes the client for a browser.
func (g Guard) CheckName(r *http.Request) *api.Problem {
	name := nameOf(r.Host)
	hasProof := r.TLS != nil || g.HasToken != nil && g.HasToken(r)
	// Whoever can forge a private name is in the local network, and reaches all ports anyway, except those on loopback.
	isLocalName := isPrivate(name) && isFromNetwork(r)
	if hasProof || isLocalName || g.isOwn(name) {
		return nil
	}
	return api.NewProblem(api.CodeForbidden, "without TLS, browsers cannot use the name %s here: it could belong to another site", api.Truncate(r.Host)).
		WithNext("use an IP address, localhost or stead console")
}

// isOwn reports whether a name is that of the process or of its machine, or needs no DNS.
func (g Guard) isOwn(name string) bool {
	_, err := netip.ParseAddr(name)
	if err == nil || name == "localhost" || strings.HasSuffix(name, ".localhost") {
		return true
	}
	machine, _ := os.Hostname() // without one, only the addresses count
	own := []string{machine}
	if g.Addresses != nil {
		own = append(own, g.Addresses()...)
	}
	return name != "" && slices.ContainsFunc(own, func(address string) bool { return nameOf(address) == name })
}

func isPrivate(name string) bool {
	return !strings.Contains(name, ".") || slices.ContainsFunc(privateDomains, func(domain string) bool { return strings.HasSuffix(name, domain) })
}

// isFromNetwork reports whether a request has arrived at an address other than loopback.
func isFromNetwork(r *http.Request) bool {
	local, isKnown := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return isKnown && !local.IP.IsLoopback()
}

// nameOf returns the host of host:port or of a URL without a path, in lower case and without a final dot.
func nameOf(address string) string {
	if _, hostport, isURL := strings.Cut(address, "://"); isURL {
		address = hostport
	}
	return strings.ToLower(strings.TrimSuffix((&url.URL{Host: address}).Hostname(), "."))
}
