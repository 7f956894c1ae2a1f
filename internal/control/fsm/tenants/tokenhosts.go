package tenants

import (
	"cmp"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/domains"
	"github.com/stead-io/stead/internal/tokens"
)

// checkForToken refuses a host that is not free for the key of the command. Unlike an operator, a token does not learn whose it is.
func (c AddDomain) checkForToken(settings api.Settings, table *Domains) *api.Problem {
	rules, problem := api.ParseKeyRules(settings.Keys)
	if problem != nil {
		return problem
	}
	if domains.IsWildcard(c.Host) {
		return api.NewProblem(api.CodeForbidden, "only operators can add a wildcard")
	}
	owner, isClaimed := table.ownerOf(rules, c.Host)
	isOfAnother := isClaimed && owner != c.Key
	isReserved := !isClaimed && table.isNeededByOthers(rules, c.Host, c.Key)
	if isOfAnother || isReserved {
		return api.NewProblem(api.CodeHostTaken, "%s is not free for this key", c.Host)
	}
	if !isClaimed && settings.NoKey != api.NoKeyReject {
		return api.NewProblem(api.CodeForbidden, "with no-key=%s, the cluster serves %s already, so only operators can add it", settings.NoKey, c.Host)
	}
	if c.Redirect == "" {
		return nil
	}
	// A target cannot redirect itself, so the host of another key must not become one.
	if targetOwner, _ := table.ownerOf(rules, c.Redirect); targetOwner != c.Key {
		return api.NewProblem(api.CodeForbidden, "a token can redirect only to a host of the same key").InField("redirect")
	}
	return nil
}

// ownerOf returns the encoded key to which the table or a key rule gives a host. A host that is claimed without a key is the operator's.
func (d *Domains) ownerOf(rules []api.KeyRule, host string) (key string, isClaimed bool) {
	if listed := d.Find(host); listed != nil {
		return listed.Key, true
	}
	key = cmp.Or(d.KeyOf(host), domains.KeyByRules(rules, host))
	return key, key != "" || d.Find(domains.WildcardAbove(host)) != nil
}

// isNeededByOthers reports whether a host without an owner would give a key the visitors or cookies of others. That holds for the target
// of their redirects, for the domain of a key rule, and below a host that a rule gives to another key.
func (d *Domains) isNeededByOthers(rules []api.KeyRule, host, key string) bool {
	redirectsHere := func(listed *Domain) bool { return listed.Redirect == host && listed.Key != key }
	if slices.ContainsFunc(d.Hosts, redirectsHere) || domains.KeyByRules(rules, "*."+host) != "" {
		return true
	}
	for _, above, found := strings.Cut(host, "."); found; _, above, found = strings.Cut(above, ".") {
		if owner := domains.KeyByRules(rules, above); owner != "" {
			return owner != key
		}
	}
	return false
}

// mayRemove reports whether the sender of the command may remove a host.
func (c RemoveDomains) mayRemove(listed *Domain) bool {
	return c.TokenPrefix == nil || tokens.Covers(*c.TokenPrefix, listed.Key)
}
