package tenants

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/domains"
)

// AddDomain lists a host, see api.DomainAdd.
type AddDomain struct {
	Host         string               `json:"host"` // from domains.ParseHost
	Key          string               `json:"key,omitempty"`
	Certificate  *domains.Certificate `json:"certificate,omitempty"`
	Force        bool                 `json:"force,omitempty"`
	SkipDNSCheck bool                 `json:"skip_dns_check,omitempty"`
	Renew        bool                 `json:"renew,omitempty"`
	Redirect     string               `json:"redirect,omitempty"` // from domains.ParseHost
	API          bool                 `json:"api,omitempty"`
	// ByToken says that a token of the role tenants has asked for it. Key is set then.
	ByToken bool `json:"by_token,omitempty"`
}

func (c AddDomain) apply(t *Txn) *api.Problem {
	if _, err := api.DecodeKey(c.Key); err != nil && c.Key != "" {
		return api.NewProblem(api.CodeBadKey, "%v", err).InField("key")
	}
	table := &t.state.parts.Domains
	if c.ByToken {
		if problem := c.checkForToken(t.info.Settings, table); problem != nil {
			return problem
		}
	}
	listed := Domain{Host: c.Host, API: c.API}
	earlier := table.Find(c.Host)
	if earlier != nil {
		listed = *earlier
	}
	if listed.ForRoute && (c.Key != "" || c.Redirect != "" || c.API) { // the host is new, except for its certificate
		table.Hosts = slices.DeleteFunc(slices.Clone(table.Hosts), func(other *Domain) bool { return other == earlier })
		earlier, listed.API, listed.ForRoute = nil, c.API, false
	}
	listed.ForRoute = listed.ForRoute && c.Certificate == nil
	var problem *api.Problem
	switch {
	case c.API || listed.API:
		problem = c.checkForAPI(t.info.Settings, table)
	case c.Redirect != "":
		listed.Redirect = c.Redirect
		listed.Key, problem = c.chooseRedirectKey(t.info.Settings, table)
	case earlier != nil && c.Key != "" && c.Key != listed.Key:
		problem = hostTaken(earlier)
	case earlier == nil, listed.Redirect != "" && c.Key != "":
		listed.Redirect = ""
		listed.Key, problem = c.chooseKey(t.info.Settings, table)
	}
	if problem != nil {
		return problem
	}
	listed.Added, listed.SkipDNSCheck, table.Edited = t.info.Time(), listed.SkipDNSCheck || c.SkipDNSCheck, t.info.Clock
	if c.Certificate != nil {
		listed.IsOrdered, listed.Order = false, DomainOrder{}
	} else if c.Renew || !listed.Order.Limited {
		listed.Order = DomainOrder{Asked: c.Renew || listed.Order.Asked || listed.Order.Attempts > 0, Challenge: listed.Order.Challenge, Placed: listed.Order.Placed}
	}
	table.put(t, listed, c.Certificate)
	switch {
	case len(table.Hosts) > api.DomainsMax:
		return api.NewProblem(api.CodeTooManyHosts, "%d hosts are listed, which is the maximum", api.DomainsMax).
			WithNext("remove some; a wildcard and a key rule serve all hosts of one domain")
	case c.Certificate != nil && table.ownBytes() > api.OwnCertificatesBytesMax:
		return api.NewProblem(api.CodeTooManyHosts, "your own certificates may have %d bytes together", api.OwnCertificatesBytesMax).
			WithNext("use ECDSA keys, a wildcard, or ACME")
	}
	change := t.changes.Add(api.ChangeKindDomain, "", api.ChangeDone)
	change.Words, change.Key = "domains add", strings.TrimSpace(c.Host+" "+listed.Key)
	if listed.Redirect != "" {
		change.Detail = "a redirect"
	}
	if listed.API {
		change.Detail = "for the control API"
	}
	return nil
}

// chooseKey returns the key of a host that is new, or ends its redirect. The host must not take requests away from another key.
func (c AddDomain) chooseKey(settings api.Settings, table *Domains) (string, *api.Problem) {
	rules, problem := api.ParseKeyRules(settings.Keys)
	if problem != nil {
		return "", problem
	}
	key, byRules := cmp.Or(c.Key, table.KeyOf(c.Host)), domains.KeyByRules(rules, c.Host)
	if !domains.IsWildcard(c.Host) {
		key = cmp.Or(key, byRules)
	}
	readsMore := slices.ContainsFunc(rules, func(rule api.KeyRule) bool { return rule.Source != api.KeyFromHost })
	switch {
	case key == "" && byRules == "" && !readsMore && settings.NoKey == api.NoKeyReject && !domains.IsWildcard(c.Host):
		return "", api.NewProblem(api.CodeInvalid, "no key rule finds a key in requests for %s", c.Host).WithNext("stead domains add %s KEY", c.Host)
	case key == "":
		return "", nil
	case byRules != "" && domains.IsWildcard(c.Host):
		return "", api.NewProblem(api.CodeHostTaken, "a key rule gives each host of %s its own key", c.Host).WithNext("add it without a key")
	case byRules != "" && byRules != key:
		return "", api.NewProblem(api.CodeHostTaken, "%s belongs to key %s by a key rule", c.Host, byRules)
	case byRules == "" && settings.NoKey != api.NoKeyReject && !c.Force:
		return "", api.NewProblem(api.CodeHostTaken, "with no-key=%s, the cluster serves %s already, and its clients would get other state", settings.NoKey, c.Host).
			WithNext("add --force")
	}
	above := domains.WildcardAbove(c.Host)
	for _, other := range table.Hosts {
		if overlaps := other.Host == above || c.Host == above && domains.WildcardAbove(other.Host) == above; overlaps && other.Key != "" && other.Key != key {
			return "", hostTaken(other)
		}
	}
	return key, nil
}

func hostTaken(listed *Domain) *api.Problem {
	how := "belongs to key " + api.Truncate(listed.Key)
	if listed.Key == "" {
		how = "is listed without a key"
	}
	if listed.API {
		how = "leads to the control API"
	}
	return api.NewProblem(api.CodeHostTaken, "%s %s", listed.Host, how).WithNext("to change that, first run: stead domains remove '%s'", listed.Host)
}

// ownBytes returns the size of the certificates that operators have brought, and of all chains.
func (d *Domains) ownBytes() (size int) {
	for _, listed := range d.Hosts {
		if c := listed.Certificate; c != nil && c.CA == "" {
			size += len(c.Leaf) + len(c.SealedKey)
		}
	}
	for _, chain := range d.Chains {
		for _, certificate := range chain {
			size += len(certificate)
		}
	}
	return size
}

// RemoveDomains removes a host, or all hosts of a key.
type RemoveDomains struct {
	Host string `json:"host,omitempty"`
	Key  string `json:"key,omitempty"` // encoded
	// TokenPrefix is set if a token of the role tenants has asked for it. Hosts whose keys lack this prefix then count as not listed.
	TokenPrefix *string `json:"token_prefix,omitempty"`
}

func (c RemoveDomains) apply(t *Txn) *api.Problem {
	if listed := t.state.parts.Domains.Find(c.Host); listed != nil && listed.ForRoute && c.TokenPrefix == nil {
		return api.NewProblem(api.CodeConflict, "%s is listed for as long as a route names it", c.Host).WithNext("stead services")
	}
	removed := t.state.parts.Domains.remove(t, func(listed *Domain) bool {
		isNamed := listed.Host == c.Host || c.Key != "" && listed.Key == c.Key
		return isNamed && c.mayRemove(listed)
	})
	if removed == 0 {
		return api.NewProblem(api.CodeNotFound, "%s is not listed", cmp.Or(c.Host, "the key")).WithNext("stead domains")
	}
	t.state.parts.Domains.Edited = t.info.Clock
	change := t.changes.Add(api.ChangeKindDomain, "", api.ChangeDone)
	if change.Words, change.Key = "domains remove", c.Host; c.Key != "" {
		change.Words, change.Key, change.Detail = "domains remove: all of key", c.Key, fmt.Sprint("hosts: ", removed)
	}
	return nil
}

// RecordOrder records the progress of an order, or its certificate.
type RecordOrder struct {
	Host string `json:"host"`
	// Revised is that of the host when the order began. If it has been removed or has got another certificate, the command is refused.
	Revised     uint64               `json:"revised"`
	Order       DomainOrder          `json:"order,omitzero"`
	Certificate *domains.Certificate `json:"certificate,omitempty"`
}

func (c RecordOrder) apply(t *Txn) *api.Problem {
	table := &t.state.parts.Domains
	earlier := table.Find(c.Host)
	if earlier == nil || earlier.Revised != c.Revised {
		return api.NewProblem(api.CodeConflict, "the host has changed during the order")
	}
	listed := *earlier
	listed.IsOrdered, listed.Order = true, c.Order
	if c.Order.Placed.Account > table.Account {
		table.Account = c.Order.Placed.Account
		table.revise(t)
	}
	table.put(t, listed, c.Certificate)
	return nil
}
