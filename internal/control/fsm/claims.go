package fsm

import (
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
	"github.com/stead-io/stead/internal/domains"
	"github.com/stead-io/stead/internal/routetable"
)

// No two services claim one route, or one customer's host. The checks here are the only ones that compare a service with the others.

// Choose returns the service that a proxy chooses for a request, and the route that decides it; see routetable.Table.Choose.
func (c *Cluster) Choose(host, target []byte) (service *State, route string, problem *api.Problem) {
	name, _ := domains.ParseHost(string(host)) // other names are not listed
	listed := routetable.Listed{Exact: c.listing(name), Wildcard: c.listing(domains.WildcardAbove(name))}
	choice, problem := routetable.New(c.List()).Choose(host, target, listed)
	return c.services[choice.Service], choice.Route, problem
}

func (c *Cluster) listing(host string) routetable.Listing {
	for i, service := range c.services {
		if listed := service.tenants.Domains.Find(host); listed != nil {
			return routetable.Listing{IsListed: true, Service: i, IsBound: listed.IsBinding()}
		}
	}
	return routetable.Listing{}
}

// others returns the services except one, which may be nil.
func (c *Cluster) others(own *State) []*State {
	return slices.DeleteFunc(slices.Clone(c.services), func(s *State) bool { return own != nil && s.Founded == own.Founded })
}

// checkRoutes refuses routes that another service than own has, or that name a host which belongs to a key of another service.
func (c *Cluster) checkRoutes(own *State, routes []string) *api.Problem {
	for _, other := range c.others(own) {
		for _, route := range routes {
			if slices.Contains(other.Routes, route) {
				return api.NewProblem(api.CodeConflict, "service %s has the route %s already", other.Settings.Service, route).InField("routes")
			}
			host, _ := routetable.Split(route)
			if listed := other.tenants.Domains.Binding(host); host != "" && listed != nil {
				return api.NewProblem(api.CodeHostTaken, "service %s lists %s, so no other service gets its requests", other.Settings.Service, listed.Host).
					InField("routes").WithNext("stead domains --service %s", other.Settings.Service)
			}
		}
	}
	return nil
}

// checkHost refuses a host that a service has just listed, if it would take requests from another service. A token does not learn which.
func (c *Cluster) checkHost(own *State, listed *tenants.Domain, isByToken bool) *api.Problem {
	if isByToken && slices.ContainsFunc(c.services, func(s *State) bool { return s.reserves(listed.Host, s.Founded == own.Founded) }) {
		return api.NewProblem(api.CodeHostTaken, "%s is not free for this key", listed.Host)
	}
	for _, other := range c.others(own) {
		isRouted := slices.ContainsFunc(other.routeHosts(), func(host string) bool { return listed.Covers(host) })
		if other.tenants.Domains.Contests(listed) || listed.IsBinding() && isRouted {
			return api.NewProblem(api.CodeHostTaken, "service %s lists %s", other.Settings.Service, listed.Host).
				WithNext("stead explain http://%s/", listed.Host)
		}
	}
	return nil
}

// reserves reports whether a service keeps a host from tokens: from all of them, if a route names it. From those of other services, also if
// a wildcard or a key rule leads it to the service.
func (s *State) reserves(host string, isOwnToken bool) bool {
	routed, above := s.routeHosts(), domains.WildcardAbove(host)
	if isOwnToken || slices.Contains(routed, host) {
		return slices.Contains(routed, host)
	}
	isListed := func(name string) bool {
		listed := s.tenants.Domains.Find(name)
		return listed != nil && !listed.ForRoute
	}
	rules, _ := api.ParseKeyRules(s.Settings.Keys) // the state has only valid ones
	getsAll := !s.Settings.Added && len(s.Routes) == 0
	return slices.Contains(routed, above) || isListed(host) || isListed(above) || getsAll && domains.KeyByRules(rules, host) != ""
}

// checkClaims refuses the state that a command has given a service, if its hosts or its id are those of another service.
func (c *Cluster) checkClaims(next *State, command Command) *api.Problem {
	switch command := command.(type) {
	case tenants.AddDomain:
		return c.checkHost(next, next.tenants.Domains.Find(command.Host), command.ByToken)
	case Restore, Rebuild:
		for _, listed := range next.tenants.Domains.Hosts {
			if problem := c.checkHost(next, listed, false); problem != nil && !listed.ForRoute {
				return problem
			}
		}
	}
	return nil
}

// routeHosts returns the hosts of the service's routes.
func (s *State) routeHosts() (hosts []string) {
	for _, route := range s.Routes {
		if host, _ := routetable.Split(route); host != "" {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// releaseClaimedRoutes ends the reservation of those routes of removed services that an operator has given to a service.
func (c *Cluster) releaseClaimedRoutes() {
	isClaimed := func(route string) bool {
		return slices.ContainsFunc(c.services, func(s *State) bool { return slices.Contains(s.Routes, route) })
	}
	first := new(*c.First())
	first.removedServices = nil
	for _, removed := range c.First().removedServices {
		if removed.Routes = slices.DeleteFunc(slices.Clone(removed.Routes), isClaimed); len(removed.Routes) > 0 {
			first.removedServices = append(first.removedServices, removed)
		}
	}
	c.services[0] = first
}

// listRouteHosts keeps the hosts of all routes in the first service's table of hosts, so that they get certificates. It leaves out those that
// an operator has listed. The hosts of removed services stay until their routes are freed, so that clients get the 404.
func (c *Cluster) listRouteHosts(header Header) {
	var hosts []string
	for _, service := range c.services {
		hosts = append(hosts, service.routeHosts()...)
	}
	for _, removed := range c.First().removedServices {
		hosts = append(hosts, (&State{Routes: removed.Routes}).routeHosts()...)
	}
	hosts = slices.DeleteFunc(hosts, func(host string) bool {
		_, problem := domains.ParseHost(host) // no CA certifies localhost
		return problem != nil || slices.ContainsFunc(c.services, func(s *State) bool { return s.tenants.Domains.IsListedByHand(host) })
	})
	slices.Sort(hosts)
	hosts = slices.Compact(hosts)
	for i, service := range c.services {
		if !slices.Equal(hosts, service.tenants.Domains.RouteHosts()) {
			c.services[i], _ = c.applyTo(service, c.First().Index, header, tenants.ListRouteHosts{Hosts: hosts})
		}
		hosts = nil // an added service has some only after a restore from the snapshot of a first one
	}
}

// CheckArchiveIsOwn returns a problem if another service has an archive too. A service inherits the archive that it was restored from.
func (c *Cluster) CheckArchiveIsOwn(own *State, id string) *api.Problem {
	for _, other := range c.others(own) {
		_, unknown := other.Archives.FindFormer(id)
		if current := other.Archives.Current; unknown == nil || current != nil && current.ID == id {
			return api.NewProblem(api.CodeConflict, "service %s has archive %s too; nothing was deleted", other.Settings.Service, id).
				WithNext("to take it off this service's list: stead archive drop --forget %s", id)
		}
	}
	return nil
}
