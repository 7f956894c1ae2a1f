package tenants

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/domains"
)

// Domains is the part with the listed hosts and their certificates.
type Domains struct {
	// Revision rises with each change that proxies need. Its generation is the time at which the table began, or was last restored.
	Revision api.Version `json:"revision"`
	// Edited is when a host was last added or removed, in milliseconds.
	Edited int64 `json:"edited,omitempty"`
	// LastRemoval is the number of the last revision that has removed a host.
	LastRemoval uint64              `json:"last_removal,omitempty"`
	Hosts       []*Domain           `json:"hosts,omitempty"`  // sorted
	Chains      map[string][][]byte `json:"chains,omitempty"` // of the certificates, by digest
	// Account is the number of the cluster's ACME account, see domains.Seal.ForAccount.
	Account int `json:"account,omitempty"`
}

// Domain is a listed host. It is replaced, never changed.
type Domain struct {
	api.DomainRecord
	Revised      uint64      `json:"revised"` // number of the revision that has last changed DomainRecord
	Added        time.Time   `json:"added"`   // when an operator has last added it
	SkipDNSCheck bool        `json:"skip_dns_check,omitempty"`
	Order        DomainOrder `json:"order,omitzero"`
	// ForRoute says that it is listed only because a route names it, for its certificate.
	ForRoute bool `json:"for_route,omitempty"`
}

// DomainOrder is what leaders have tried for the next certificate of a host. With it, an election does not end a backoff.
type DomainOrder struct {
	Attempts int       `json:"attempts,omitempty"`
	Retry    time.Time `json:"retry,omitzero"`    // the earliest time for the next attempt
	Asked    bool      `json:"asked,omitempty"`   // by an operator, see api.DomainAdd.Renew
	Limited  bool      `json:"limited,omitempty"` // Retry is the CA's, and holds for operators too
	// Doubtful says that the CA has refused the host while its DNS was not ready. Retry does not count once it is.
	Doubtful  bool   `json:"doubtful,omitempty"`
	DNS       string `json:"dns,omitempty"`       // what is wrong with the host's DNS
	Failure   string `json:"failure,omitempty"`   // why the last attempt has failed
	Challenge string `json:"challenge,omitempty"` // the TXT record that the CA expects now
	// Placed is empty below clusterinfo.OrdersLevel.
	Placed PlacedOrder `json:"placed,omitzero"`
}

// PlacedOrder says where a host's certificate is ordered. The rest of DomainOrder counts only for that CA and account.
type PlacedOrder struct {
	CA      string `json:"ca,omitempty"`      // URL of the ACME directory
	Account int    `json:"account,omitempty"` // a higher number than the table's replaces the cluster's account
	URL     string `json:"url,omitempty"`     // of the order that the next attempt resumes
	Salt    string `json:"salt,omitempty"`    // of its certificate's key, see domains.Seal.Key
}

// Domains returns the table of hosts, which must not be changed.
func (v View) Domains() *Domains { return &v.parts.Domains }

func (d *Domains) check() error {
	for i, listed := range d.Hosts {
		if listed == nil || i > 0 && d.Hosts[i-1].Host >= listed.Host {
			return fmt.Errorf("host %d is null or out of order", i)
		}
		if _, err := api.DecodeKey(listed.Key); err != nil && listed.Key != "" {
			return fmt.Errorf("the key of host %d is %w", i, err)
		}
	}
	return nil
}

// restore keeps the newer table. The keys' data does not go back in time, so a host must not return to its former key.
func (d *Domains) restore(t *Txn, from View, _ bool) {
	if t.before.info.Cluster == from.info.Cluster && d.Edited >= from.parts.Domains.Edited {
		from = t.before
	}
	d.rebuild(t, from)
}

// rebuild takes the hosts of the snapshot, except those of keys that were erased afterwards.
func (d *Domains) rebuild(t *Txn, lost View) {
	generation := max(d.Revision.Generation, lost.parts.Domains.Revision.Generation)
	if generation == 0 {
		return
	}
	*d = lost.parts.Domains
	d.Revision.Generation = max(generation+1, uint64(t.info.Time().Unix()))
	erased := make(map[string]time.Time)
	for _, record := range t.state.parts.Erasures.Records {
		erased[record.Hash] = record.Time
	}
	d.remove(t, func(listed *Domain) bool {
		key, err := api.DecodeKey(listed.Key)
		return err == nil && erased[api.HashErased(t.info.Settings, key)].After(listed.Added)
	})
}

// redact keeps the certificates: nodes cannot open them, and a CA would need days to issue thousands again.
func (*Domains) redact() {}

func (d *Domains) needsArchiving(before View) bool {
	return d.Revision != before.parts.Domains.Revision
}

// Find returns a listed host, or nil.
func (d *Domains) Find(host string) *Domain {
	if i, found := d.search(host); found {
		return d.Hosts[i]
	}
	return nil
}

func (d *Domains) search(host string) (int, bool) {
	return slices.BinarySearchFunc(d.Hosts, host, func(listed *Domain, host string) int { return strings.Compare(listed.Host, host) })
}

// KeyOf returns the encoded key to which proxies route a host, by itself or by a wildcard. "": the key rules decide.
func (d *Domains) KeyOf(host string) string {
	for _, name := range []string{host, domains.WildcardAbove(host)} {
		if listed := d.Find(name); listed != nil {
			return listed.Key
		}
	}
	return ""
}

// HostsOf returns the hosts of an encoded key.
func (d *Domains) HostsOf(key string) []*Domain {
	return slices.DeleteFunc(slices.Clone(d.Hosts), func(listed *Domain) bool { return listed.Key != key })
}

// After returns the changes that a proxy with a revision lacks.
func (d *Domains) After(has api.Version) api.DomainUpdate {
	if has.Generation != d.Revision.Generation {
		has.Number = 0
	}
	update := api.DomainUpdate{Revision: d.Revision, IsWhole: has.Number == 0 || has.Number < d.LastRemoval, Chains: map[string][][]byte{}}
	update.Account = d.Account
	for _, listed := range d.Hosts {
		switch {
		case listed.Revised > has.Number:
			update.Changed = append(update.Changed, &listed.DomainRecord)
			if c := listed.Certificate; c != nil && d.Chains[c.Chain] != nil {
				update.Chains[c.Chain] = d.Chains[c.Chain]
			}
		case update.IsWhole:
			update.Unchanged = append(update.Unchanged, listed.Host)
		}
	}
	return update
}

// put adds or replaces a host. If certificate is not nil, the host gets it.
func (d *Domains) put(t *Txn, listed Domain, certificate *domains.Certificate) {
	i, found := d.search(listed.Host)
	isRevised := !found || certificate != nil || d.Hosts[i].IsOrdered != listed.IsOrdered || d.Hosts[i].Redirect != listed.Redirect
	if d.Hosts = slices.Clone(d.Hosts); found {
		d.Hosts[i] = &listed
	} else {
		d.Hosts = slices.Insert(d.Hosts, i, &listed)
	}
	if certificate != nil {
		listed.Certificate = new(certificate.SealedCertificate)
		d.collectChains(certificate)
	}
	if isRevised {
		listed.Revised = d.revise(t)
	}
}

// remove removes some hosts, and returns their number.
func (d *Domains) remove(t *Txn, isGone func(*Domain) bool) int {
	before := len(d.Hosts)
	if d.Hosts = slices.DeleteFunc(slices.Clone(d.Hosts), isGone); len(d.Hosts) == 0 {
		d.Hosts = nil
	}
	d.LastRemoval = d.revise(t)
	d.collectChains(nil)
	return before - len(d.Hosts)
}

// revise begins the next revision, and returns its number.
func (d *Domains) revise(t *Txn) uint64 {
	if d.Revision.Generation == 0 {
		d.Revision.Generation = uint64(max(1, t.info.Time().Unix()))
	}
	d.Revision.Number++
	return d.Revision.Number
}

// collectChains keeps the chains that are in use, with that of a new certificate.
func (d *Domains) collectChains(added *domains.Certificate) {
	chains := make(map[string][][]byte)
	if added != nil && len(added.Intermediates) > 0 {
		chains[added.Chain] = added.Intermediates
	}
	for _, listed := range d.Hosts {
		if c := listed.Certificate; c != nil && d.Chains[c.Chain] != nil {
			chains[c.Chain] = d.Chains[c.Chain]
		}
	}
	if d.Chains = chains; len(chains) == 0 {
		d.Chains = nil
	}
}
