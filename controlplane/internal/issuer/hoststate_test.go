package issuer

import (
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
	"github.com/stead-io/stead/internal/site"
)

func TestHostState(t *testing.T) {
	now := time.Date(2030, 1, 31, 8, 0, 0, 0, time.UTC)
	listed := func(name, seal string, left time.Duration) *tenants.Domain {
		host := &tenants.Domain{Host: name}
		if seal != "" {
			host.Certificate = &api.SealedCertificate{Seal: seal, NotAfter: now.Add(left)}
		}
		return host
	}
	parked := listed("parked.com", "", 0)
	parked.Order.DNS = "it does not lead to the cluster"
	s := &Survey{now: now, proxies: []api.Proxy{{Domains: &api.ProxyDomains{HTTPS: true, Seal: "s"}}}, table: &tenants.Domains{Hosts: []*tenants.Domain{
		listed("*.expired.com", "s", -time.Hour), listed("*.valid.com", "s", time.Hour), listed("expired.com", "s", -time.Hour), listed("new.com", "", 0),
		listed("old.valid.com", "s", -time.Hour), parked, listed("sealed.com", "other", time.Hour), listed("valid.com", "s", time.Hour),
	}}}
	for name, want := range map[string]site.HostState{
		"unlisted.com": site.HostPlain, "new.com": site.HostPlain, "a.b.valid.com": site.HostPlain, "parked.com": site.HostElsewhere,
		"valid.com": site.HostCertified, "a.valid.com": site.HostCertified, "old.valid.com": site.HostCertified,
		"expired.com": site.HostBroken, "a.expired.com": site.HostBroken, "sealed.com": site.HostBroken,
	} {
		if got := s.HostState(name); got != want {
			t.Errorf("%s: got %d, want %d", name, got, want)
		}
	}
}
