package tenants

import (
	"cmp"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/domains"
)

// chooseRedirectKey returns the key of a host that redirects: the one that it has, or else its target's. So the host goes and returns
// with that key.
func (c AddDomain) chooseRedirectKey(settings api.Settings, table *Domains) (string, *api.Problem) {
	rules, problem := api.ParseKeyRules(settings.Keys)
	if problem = cmp.Or(problem, c.checkChain(table)); problem != nil {
		return "", problem
	}
	keyOf := func(host string) string { return cmp.Or(table.KeyOf(host), domains.KeyByRules(rules, host)) }
	key, served := cmp.Or(c.Key, keyOf(c.Redirect)), keyOf(c.Host)
	earlier, above := table.Find(c.Host), table.Find(domains.WildcardAbove(c.Host))
	switch {
	case earlier != nil && c.Key != "" && c.Key != earlier.Key:
		return "", hostTaken(earlier)
	case earlier != nil && earlier.Redirect != "":
		return earlier.Key, nil
	case above != nil && above.Key != "" && above.Key != key:
		return "", hostTaken(above)
	case served != "" && served != key && !c.Force:
		return "", api.NewProblem(api.CodeHostTaken, "%s leads to key %s, and would no longer reach it", c.Host, api.Truncate(served)).WithNext("add --force")
	case earlier != nil:
		return earlier.Key, nil
	}
	return key, nil
}

// checkChain keeps every redirect at one step, so that there are no loops.
func (c AddDomain) checkChain(table *Domains) *api.Problem {
	refuse := func(format string, args ...any) *api.Problem {
		return api.NewProblem(api.CodeInvalid, format, args...).InField("redirect")
	}
	switch target, sources := table.Find(c.Redirect), table.RedirectingTo(c.Host); {
	case c.Redirect == c.Host:
		return refuse("%s cannot redirect to itself", c.Host)
	case domains.IsWildcard(c.Host) || domains.IsWildcard(c.Redirect):
		return refuse("a wildcard can neither redirect nor be a target")
	case len(sources) > 0:
		return refuse("%s redirects to %s, so that host cannot redirect too", sources[0], c.Host).WithNext("first change or remove %s", sources[0])
	case target != nil && target.Redirect != "":
		return refuse("%s redirects too", c.Redirect).WithNext("stead domains add %s --redirect %s", c.Host, target.Redirect)
	}
	return nil
}

// RedirectingTo returns the hosts that redirect to a host.
func (d *Domains) RedirectingTo(target string) (hosts []string) {
	for _, listed := range d.Hosts {
		if listed.Redirect == target {
			hosts = append(hosts, listed.Host)
		}
	}
	return hosts
}
