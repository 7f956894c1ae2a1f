package tenants

import (
	"cmp"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/domains"
)

// checkForAPI refuses a command about a host that leads, or is to lead, to the control API.
func (c AddDomain) checkForAPI(settings api.Settings, table *Domains) *api.Problem {
	rules, problem := api.ParseKeyRules(settings.Keys)
	if problem != nil {
		return problem
	}
	earlier := table.Find(c.Host)
	served := cmp.Or(table.KeyOf(c.Host), domains.KeyByRules(rules, c.Host))
	leadsElsewhere := c.Key != "" || c.Redirect != ""
	switch {
	case c.API && leadsElsewhere:
		return api.NewProblem(api.CodeInvalid, "a host of the control API has neither a key nor a redirect").InField("api")
	case domains.IsWildcard(c.Host):
		return api.NewProblem(api.CodeInvalid, "a wildcard cannot lead to the control API").InField("api")
	case earlier != nil && (leadsElsewhere || !earlier.API):
		return hostTaken(earlier)
	case earlier == nil && served != "" && !c.Force:
		return api.NewProblem(api.CodeHostTaken, "%s leads to key %s, and would no longer reach it", c.Host, api.Truncate(served)).
			WithNext("choose a host that belongs to no key, or run: stead domains add %s --api --force", c.Host)
	}
	return nil
}

// APIHosts returns the hosts that lead to the control API.
func (d *Domains) APIHosts() (hosts []string) {
	for _, listed := range d.Hosts {
		if listed.API {
			hosts = append(hosts, listed.Host)
		}
	}
	return hosts
}
