package hosttable

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
	"github.com/stead-io/stead/internal/domains"
)

// TestUpdatesLeadToTheMembersTable: whichever revisions a proxy misses, and whenever it restarts.
func TestUpdatesLeadToTheMembersTable(t *testing.T) {
	random, dir := rand.New(rand.NewPCG(1, 2)), t.TempDir()
	state, table := fsm.New(), new(Table)
	state.Cluster, state.Settings = "c", api.Settings{Keys: []string{"header:Key"}, NoKey: api.NoKeyReject}
	must := func(table *Table, err error) *Table {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return table
	}
	for step := range 2000 {
		host, key := fmt.Sprint("h", random.IntN(12), ".test"), fmt.Sprint("k", random.IntN(4))
		certificate := &domains.Certificate{Leaf: []byte{byte(step)}, Chain: key, Intermediates: [][]byte{[]byte(key)}}
		state, _ = state.Preview([]fsm.Command{
			tenants.AddDomain{Host: host, Key: key}, tenants.AddDomain{Host: host, Certificate: certificate}, tenants.RemoveDomains{Host: host}, tenants.RemoveDomains{Key: key},
		}[random.IntN(4)])
		if random.IntN(3) > 0 {
			continue
		}
		if table = must(table.with(state.Tenants().Domains().After(table.revision), nil)); step%50 == 49 {
			must(nil, store(dir, table.whole()))
			saved, err := load(dir)
			table = must(must(new(Table), err).with(saved, nil))
		}
		if want := must(new(Table).with(state.Tenants().Domains().After(api.Version{}), nil)); !reflect.DeepEqual(table, want) {
			t.Fatalf("step %d: got %+v, want %+v", step, table, want)
		}
	}
	if table.revision.Number < 500 {
		t.Errorf("only %d commands had an effect", table.revision.Number)
	}
}

func TestFind(t *testing.T) {
	seal, _ := domains.NewSeal(make([]byte, domains.SealKeyBytes))
	until := func(left time.Duration) *api.SealedCertificate {
		return &api.SealedCertificate{Seal: seal.ID(), NotAfter: time.Now().Add(left)}
	}
	table, _ := new(Table).with(api.DomainUpdate{Changed: []*api.DomainRecord{
		{Host: "*.a.test", Key: "all", Certificate: until(time.Hour)}, {Host: "own.a.test", Key: "own", Certificate: until(time.Hour)},
		{Host: "old.a.test", Key: "old", Certificate: until(-time.Hour)}, {Host: "b.test", Key: "b", Certificate: &api.SealedCertificate{Seal: "other"}},
	}}, seal)
	names := []string{"B.test", "*.a.test"}
	f := func(sent, key, certified string) {
		t.Helper()
		name, got := []byte(sent), ""
		if host := table.Find(name).Certified(time.Now()); host != nil {
			got = host.Host
		}
		if found := table.Find(name).Key(); string(found) != key || got != certified {
			t.Errorf("%s has key %q and the certificate of %q", sent, found, got)
		}
		if testing.AllocsPerRun(10, func() { table.Find(name); Covers(names, name) }) > 0 {
			t.Errorf("%s allocates", sent)
		}
		if Covers(names, name) != (key != "") {
			t.Errorf("%s: the certificate covers other names than the table", sent)
		}
	}
	f("OWN.a.Test.:8443", "own", "own.a.test")
	f("old.a.test", "old", "*.a.test")
	f("x.a.test", "all", "*.a.test")
	f("b.test", "b", "")
	for _, sent := range []string{"", "a.test", ".a.test", "x.y.a.test", "[::1]:80", string(make([]byte, 300))} {
		f(sent, "", "")
	}
}
