package issuer

import (
	"cmp"

	"github.com/stead-io/stead/internal/control/fsm/tenants"
	"github.com/stead-io/stead/internal/domains"
	"github.com/stead-io/stead/internal/site"
)

// HostState says what a visitor gets for a name, which need not be listed.
func (s *Survey) HostState(name string) site.HostState {
	host := cmp.Or(s.table.Find(name), &tenants.Domain{Host: name})
	wildcard := cmp.Or(s.table.Find(domains.WildcardAbove(name)), new(tenants.Domain))
	switch serving := s.certified(host); {
	case s.isValid(serving) && s.Unopened(serving.Certificate.Seal) == "":
		return site.HostCertified
	case host.Certificate != nil, wildcard.Certificate != nil:
		return site.HostBroken
	case host.Order.DNS != "":
		return site.HostElsewhere
	}
	return site.HostPlain
}
