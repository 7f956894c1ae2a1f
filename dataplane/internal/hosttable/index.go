package hosttable

import (
	"cmp"

	"github.com/stead-io/stead/internal/routetable"
)

// Index has the hosts of the tables of all services, so that a request needs only one search. It never changes.
type Index struct {
	only  *Table // if there is one service; its hosts are not copied
	hosts map[string]indexed
}

// indexed is a host of an Index.
type indexed struct {
	host    *Host // whose certificate and challenges count
	account int
	listing routetable.Listing
}

// NewIndex joins tables, which are in the order of their services. A table is nil if the proxy does not have it.
func NewIndex(tables []*Table) *Index {
	if len(tables) == 1 && tables[0] != nil {
		return &Index{only: tables[0]}
	}
	index := &Index{hosts: make(map[string]indexed)}
	for service, table := range tables {
		for name, host := range cmp.Or(table, new(Table)).hosts {
			index.hosts[name] = index.hosts[name].with(indexed{host, table.account, host.listing(service)})
		}
	}
	return index
}

// with decides between two entries of one host. The first service lists the hosts of routes only for their certificates, and may still
// do so for a moment after another service has listed one.
func (e indexed) with(later indexed) indexed {
	if e.listing.IsBound {
		later.listing = e.listing
	}
	if e.host != nil && e.host.Certificate != nil && later.host.Certificate == nil {
		later.host, later.account = e.host, e.account
	}
	return later
}

// listing returns the zero value for a nil host.
func (h *Host) listing(service int) routetable.Listing {
	if h == nil {
		return routetable.Listing{}
	}
	return routetable.Listing{IsListed: true, Service: service, IsBound: h.Key != "" || h.Redirect != "" || h.API}
}

// Find is [Table.Find] in all tables. It also says which services list the name. The two hosts may be of different services, so their
// keys must not be used.
func (i *Index) Find(sent []byte) (Match, routetable.Listed) {
	if i.only != nil {
		match := i.only.Find(sent)
		return match, routetable.Listed{Exact: match.Exact.listing(0), Wildcard: match.Wildcard.listing(0)}
	}
	exact, wildcard := find(i.hosts, sent)
	return Match{exact.host, wildcard.host, exact.account}, routetable.Listed{Exact: exact.listing, Wildcard: wildcard.listing}
}
