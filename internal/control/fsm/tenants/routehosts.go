package tenants

import (
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/domains"
)

// ListRouteHosts replaces the hosts that are listed only because routes name them. It is in no log entry: it follows from other commands.
type ListRouteHosts struct {
	Hosts []string // sorted; none of them is listed by hand
}

func (c ListRouteHosts) apply(t *Txn) *api.Problem {
	table := &t.state.parts.Domains
	isGone := func(listed *Domain) bool { return listed.ForRoute && !slices.Contains(c.Hosts, listed.Host) }
	if slices.ContainsFunc(table.Hosts, isGone) {
		table.remove(t, isGone)
	}
	for _, host := range c.Hosts {
		if table.Find(host) == nil {
			table.put(t, Domain{Host: host, Added: t.info.Time(), ForRoute: true}, nil)
		}
	}
	return nil
}

// RouteHosts returns the hosts that ListRouteHosts has listed.
func (d *Domains) RouteHosts() (hosts []string) {
	for _, listed := range d.Hosts {
		if listed.ForRoute {
			hosts = append(hosts, listed.Host)
		}
	}
	return hosts
}

// OmitRouteHosts takes those hosts out of a copy of the table. A cluster that gets the copy lists the hosts of its own routes.
func (d *Domains) OmitRouteHosts() {
	if len(d.RouteHosts()) > 0 {
		d.Hosts = slices.DeleteFunc(slices.Clone(d.Hosts), func(listed *Domain) bool { return listed.ForRoute })
		d.collectChains(nil)
	}
}

// IsListedByHand reports whether an operator or a token has listed a host, or has given it a key by its wildcard.
func (d *Domains) IsListedByHand(host string) bool {
	listed := d.Find(host)
	return listed != nil && !listed.ForRoute || d.Binding(host) != nil
}

// IsBinding reports whether the host decides where its requests go, whatever the routes say.
func (d *Domain) IsBinding() bool { return d.Key != "" || d.Redirect != "" || d.API }

// Covers reports whether the listed host is this one, or the wildcard above it.
func (d *Domain) Covers(host string) bool {
	return d.Host == host || d.Host == domains.WildcardAbove(host)
}

// Binding returns the binding host that covers a host, or nil.
func (d *Domains) Binding(host string) *Domain {
	for _, name := range []string{host, domains.WildcardAbove(host)} {
		if listed := d.Find(name); listed != nil && listed.IsBinding() {
			return listed
		}
	}
	return nil
}

// Contests reports whether the table has a host that another service's table cannot have beside it: the same one, or one that overlaps
// with a binding wildcard.
func (d *Domains) Contests(foreign *Domain) bool {
	if d.IsListedByHand(foreign.Host) {
		return true
	}
	isCovered := func(listed *Domain) bool { return !listed.ForRoute && foreign.Covers(listed.Host) }
	return foreign.IsBinding() && domains.IsWildcard(foreign.Host) && slices.ContainsFunc(d.Hosts, isCovered)
}
