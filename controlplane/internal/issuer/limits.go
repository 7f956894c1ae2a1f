package issuer

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"golang.org/x/net/publicsuffix"

	"github.com/stead-io/stead/internal/control/fsm/tenants"
	"github.com/stead-io/stead/internal/domains"
)

// limitText begins the failure of an order that has met a limit. The replicated state thus has the limits, and they outlast elections.
const limitText = "the CA limits the rate: "

// allDomains is the scope of a limit of the account.
const allDomains = "*"

// RFC 8555 does not say whom a limit concerns. These are Let's Encrypt's words; any other limit counts for the registered domain.
var (
	accountLimit = regexp.MustCompile(`(?i)new orders|new registrations|pending authorizations|(this|your|per) account`)
	hostLimit    = regexp.MustCompile(`(?i)exact set|failed authorizations|temporarily prevented`)
)

// scopeOf returns whom the limit concerns that a host has met: allDomains, its registered domain, or "" for no other host.
func scopeOf(host *tenants.Domain) string {
	switch text := host.Order.Failure; {
	case !host.Order.Limited || !strings.HasPrefix(text, limitText) || hostLimit.MatchString(text):
		return ""
	case accountLimit.MatchString(text):
		return allDomains
	default:
		return registeredDomain(host.Host)
	}
}

// registeredDomain returns the name that a host's owner has bought: example.co.uk for *.shop.example.co.uk.
func registeredDomain(host string) string {
	host = strings.TrimPrefix(host, "*.")
	if domain, err := publicsuffix.EffectiveTLDPlusOne(host); err == nil {
		return domain
	}
	return host
}

// noteLimit keeps the limit of each scope that ends last.
func (s *Survey) noteLimit(host *tenants.Domain) {
	if !s.now.Before(host.Order.Retry) {
		return
	}
	if scope := scopeOf(host); scope != "" && (s.limits[scope] == nil || host.Order.Retry.After(s.limits[scope].Order.Retry)) {
		s.limits[scope] = host
	}
}

// limiting returns the host whose limit makes another one wait, or nil. Renewals are exempt at the CA, and a placed order has been
// counted. A wildcard, and a host for which an operator asks, may try once.
func (s *Survey) limiting(host *tenants.Domain) *tenants.Domain {
	isRenewal := host.Certificate != nil && host.Certificate.CA == s.config.URL
	mayTry := !host.Order.Limited && (host.Order.Asked || domains.IsWildcard(host.Host))
	if len(s.limits) == 0 || isRenewal || mayTry || host.Order.Placed.URL != "" {
		return nil
	}
	return cmp.Or(s.limits[registeredDomain(host.Host)], s.limits[allDomains])
}

// withLimit returns a host as operators see it: with the limit that it waits for, and the way around that.
func (s *Survey) withLimit(host *tenants.Domain) *tenants.Domain {
	shown := *host
	if other := s.limiting(host); other != nil && s.orders(host) && other.Order.Retry.After(host.Order.Retry) {
		shown.Order.Failure, shown.Order.Retry, shown.Order.Limited = other.Order.Failure, other.Order.Retry, true
	}
	scope, wildcard := scopeOf(&shown), domains.WildcardAbove(host.Host)
	if scope != "" && scope != allDomains && scope != host.Host && s.table.Find(wildcard) == nil {
		shown.Order.Failure += fmt.Sprintf("; one wildcard serves many hosts: stead domains add '%s'", wildcard)
	}
	return &shown
}
