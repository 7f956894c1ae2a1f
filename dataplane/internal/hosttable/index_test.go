package hosttable

import (
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/routetable"
)

func TestIndex(t *testing.T) {
	tableOf := func(account int, records ...*api.DomainRecord) *Table {
		table, err := new(Table).with(api.DomainUpdate{Changed: records, Account: account}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return table
	}
	certified := new(api.SealedCertificate)
	index := NewIndex([]*Table{
		tableOf(1, &api.DomainRecord{Host: "route.test", Certificate: certified}, &api.DomainRecord{Host: "bound.test", Key: "a"}),
		nil,
		tableOf(2, &api.DomainRecord{Host: "route.test", Key: "b"}, &api.DomainRecord{Host: "bound.test"},
			&api.DomainRecord{Host: "*.wild.test", Certificate: certified}),
	})
	f := func(name string, want routetable.Listed, wantCertificate bool, wantAccount int) {
		t.Helper()
		match, listed := index.Find([]byte(name))
		if listed != want || match.HasCertificate() != wantCertificate || match.Account != wantAccount {
			t.Errorf("%s: got %+v and %+v", name, listed, match)
		}
	}
	f("ROUTE.test:443", routetable.Listed{Exact: routetable.Listing{IsListed: true, Service: 2, IsBound: true}}, true, 1)
	f("bound.test", routetable.Listed{Exact: routetable.Listing{IsListed: true, IsBound: true}}, false, 2)
	f("a.wild.test", routetable.Listed{Wildcard: routetable.Listing{IsListed: true, Service: 2}}, true, 0)
	f("other.test", routetable.Listed{}, false, 0)
}
