// Package hosttable is a proxy's copy of the listed hosts: it follows the control plane, saves the table, and looks up hosts. What a
// request gets for its host is up to package forward.
package hosttable

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/domains"
	"github.com/stead-io/stead/internal/http/wire"
)

// Table is one revision of the listed hosts. It never changes.
type Table struct {
	cluster  api.ClusterID
	revision api.Version
	hosts    map[string]*Host
	account  int // the number of the cluster's ACME account
}

// Host is a listed host.
type Host struct {
	*api.DomainRecord
	ShardKey []byte // nil: the key rules decide
	// Open returns the certificate, which is decrypted at its first use. It is nil if there is none for this proxy's seal key.
	Open  func() (*tls.Certificate, error)
	chain [][]byte
}

// Match is what a table has for a name. Both hosts may be nil.
type Match struct {
	Exact, Wildcard *Host
	// Account is the number of the ACME account that orders the certificate of Exact.
	Account int
}

// Find looks up a name as a client sends it: in any case, perhaps with a final dot and a port. It allocates nothing.
func (t *Table) Find(sent []byte) (match Match) {
	if match.Exact, match.Wildcard = find(t.hosts, sent); match.Exact != nil {
		match.Account = t.account
	}
	return match
}

func find[T any](hosts map[string]T, sent []byte) (exact, wildcard T) {
	if len(hosts) == 0 {
		return exact, wildcard
	}
	var buffer [domains.HostMax]byte
	if sent = Name(sent); len(sent) > len(buffer) {
		return exact, wildcard
	}
	name := buffer[:len(sent)]
	for i, c := range sent {
		if 'A' <= c && c <= 'Z' {
			c |= 0x20
		}
		name[i] = c
	}
	exact = hosts[string(name)]
	if dot := bytes.IndexByte(name, '.'); dot > 0 {
		name[dot-1] = '*'
		wildcard = hosts[string(name[dot-1:])]
	}
	return exact, wildcard
}

// IsEmpty reports whether no host is listed.
func (t *Table) IsEmpty() bool { return len(t.hosts) == 0 }

// Name returns a Host header without its port and its final dot.
func Name(host []byte) []byte {
	host, _, _ = bytes.Cut(host, []byte{':'})
	return bytes.TrimSuffix(host, []byte{'.'})
}

// Covers reports whether a certificate for some names is valid for a Host header. It allocates nothing.
func Covers(names []string, sent []byte) bool {
	host := Name(sent)
	label, parent, _ := bytes.Cut(host, []byte{'.'})
	return slices.ContainsFunc(names, func(name string) bool {
		return wire.EqualFold(host, name) || domains.IsWildcard(name) && len(label) > 0 && wire.EqualFold(parent, name[len("*."):])
	})
}

// Key returns the key of the name, or nil if the key rules decide.
func (m Match) Key() []byte {
	switch {
	case m.Exact != nil:
		return m.Exact.ShardKey
	case m.Wildcard != nil:
		return m.Wildcard.ShardKey
	default:
		return nil
	}
}

// HasCertificate reports whether the name is meant for HTTPS, even if this proxy cannot open its certificate.
func (m Match) HasCertificate() bool {
	return m.Exact != nil && m.Exact.Certificate != nil || m.Wildcard != nil && m.Wildcard.Certificate != nil
}

// Certified returns the host whose certificate serves the name, or nil. An expired one serves only if there is no other.
func (m Match) Certified(now time.Time) (expired *Host) {
	for _, host := range [...]*Host{m.Exact, m.Wildcard} {
		switch {
		case host == nil || host.Open == nil:
		case now.Before(host.Certificate.NotAfter):
			return host
		case expired == nil:
			expired = host
		}
	}
	return expired
}

// with returns the table after an update.
func (t *Table) with(update api.DomainUpdate, seal *domains.Seal) (*Table, error) {
	next := &Table{cluster: update.Cluster, revision: update.Revision, hosts: make(map[string]*Host, len(t.hosts)), account: update.Account}
	if !update.IsWhole {
		maps.Copy(next.hosts, t.hosts)
	}
	for _, name := range update.Unchanged {
		if next.hosts[name] = t.hosts[name]; next.hosts[name] == nil {
			return nil, fmt.Errorf("revision %s has a host that this proxy has missed", update.Revision)
		}
	}
	periods := make(map[string]domains.Period, len(update.Chains))
	for digest, chain := range update.Chains {
		periods[digest] = domains.PeriodOf(chain)
	}
	for _, record := range update.Changed {
		host := &Host{DomainRecord: new(*record)}
		host.ShardKey, _ = api.DecodeKey(record.Key) // the members have checked it, unless it is empty
		if sealed := record.Certificate; sealed != nil {
			host.Certificate = periods[sealed.Chain].Narrow(sealed)
			if host.chain = update.Chains[sealed.Chain]; seal != nil && sealed.Seal == seal.ID() {
				host.Open = sync.OnceValues(func() (*tls.Certificate, error) {
					return seal.Open(domains.Certificate{SealedCertificate: *sealed, Intermediates: host.chain})
				})
			}
		}
		next.hosts[record.Host] = host
	}
	return next, nil
}

// whole returns the update that makes this table from any other.
func (t *Table) whole() api.DomainUpdate {
	update := api.DomainUpdate{Cluster: t.cluster, Revision: t.revision, IsWhole: true, Chains: map[string][][]byte{}, Account: t.account}
	for _, host := range t.hosts {
		if update.Changed = append(update.Changed, host.DomainRecord); host.chain != nil {
			update.Chains[host.Certificate.Chain] = host.chain
		}
	}
	return update
}
