package fsm

import (
	"cmp"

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
	if isClaimed && owner != c.Key {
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

func (c RemoveDomains) fieldLevel() int {
	if c.TokenPrefix != nil {
		return api.TokensLevel
	}
	return api.DomainsLevel
}

// mayRemove reports whether the sender of the command may remove a host.
func (c RemoveDomains) mayRemove(listed *Domain) bool {
	return c.TokenPrefix == nil || tokens.Covers(*c.TokenPrefix, listed.Key)
}
