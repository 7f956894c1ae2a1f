package fsm

import (
	"fmt"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
	"github.com/stead-io/stead/internal/domains"
)

var testCertificate = &domains.Certificate{
	Leaf: []byte{1}, Chain: "c", SealedKey: []byte{2}, Seal: "s", CA: "https://ca.test", Intermediates: [][]byte{{3}},
}

func TestAHostHasOneKey(t *testing.T) {
	h := twoNodes(t)
	h.state.Settings.Keys = []string{"host:{key}.example.com"}
	f := func(host, key, want string) {
		t.Helper()
		if h.must(tenants.AddDomain{Host: host, Key: key}); h.state.Tenants().Domains().KeyOf(host) != want {
			t.Errorf("%s has key %q, want %q", host, h.state.Tenants().Domains().KeyOf(host), want)
		}
	}
	f("shop.acme.com", "acme", "acme")
	f("shop.acme.com", "", "acme")
	f("acme.example.com", "", "acme")
	f("*.example.com", "", "")
	f("*.acme.example.com", "acme", "acme")
	f("ann.acme.example.com", "", "acme")
	for _, host := range []string{"shop.acme.com", "bob.example.com", "*.example.com", "*.acme.com", "bob.acme.example.com"} {
		h.refuse(api.CodeHostTaken, tenants.AddDomain{Host: host, Key: "evil", Force: true})
	}
	h.refuse(api.CodeInvalid, tenants.AddDomain{Host: "forgot.the.key"})
	h.refuse(api.CodeBadKey, tenants.AddDomain{Host: "a.b", Key: "%"})
	h.refuse(api.CodeNotFound, tenants.RemoveDomains{})
	if h.must(tenants.RemoveDomains{Key: "acme"}); len(h.state.Tenants().Domains().Hosts) != 1 {
		t.Errorf("%d hosts are left", len(h.state.Tenants().Domains().Hosts))
	}
	h.state.Settings.NoKey = api.NoKeyAny
	h.refuse(api.CodeHostTaken, tenants.AddDomain{Host: "shop.acme.com", Key: "acme"})
	h.must(tenants.AddDomain{Host: "shop.acme.com", Key: "acme", Force: true})
}

func TestHostsHaveALimit(t *testing.T) {
	h := twoNodes(t)
	for i := range api.DomainsMax - 1 {
		h.state.tenants.Domains.Hosts = append(h.state.tenants.Domains.Hosts, &tenants.Domain{Host: fmt.Sprintf("%05d.test", i)})
	}
	h.must(tenants.AddDomain{Host: "last.test", Key: "a"})
	h.must(tenants.AddDomain{Host: "last.test", Key: "a"})
	h.refuse(api.CodeTooManyHosts, tenants.AddDomain{Host: "more.test", Key: "a"})
}

func TestAnOrderDoesNotReplaceAnOperatorsCertificate(t *testing.T) {
	h := twoNodes(t)
	h.must(tenants.AddDomain{Host: "a.test", Key: "a"})
	outcome := tenants.RecordOrder{Host: "a.test", Revised: h.state.Tenants().Domains().Hosts[0].Revised, Certificate: &domains.Certificate{}}
	h.must(tenants.AddDomain{Host: "a.test", Certificate: &domains.Certificate{}})
	h.refuse(api.CodeConflict, outcome)
	h.must(tenants.RemoveDomains{Host: "a.test"})
	h.refuse(api.CodeConflict, outcome)
}

func TestARestoreBringsBackNoHostOfAnErasedKey(t *testing.T) {
	h := usedCluster(t)
	h.must(tenants.AddDomain{Host: "erased.test", Key: "erased"})
	earlier := h.state
	h.erase("erased", true)
	restored := h.state.WithNewGeneration(earlier, GenerationStart{Kind: "restore"}).Tenants().Domains()
	if update := restored.After(h.state.Tenants().Domains().Revision); !update.IsWhole || len(update.Changed) != 1 || update.Changed[0].Host != "shop.acme.com" {
		t.Errorf("proxies get %+v", update)
	}
}

func TestARestoreReturnsNoHostToItsFormerKey(t *testing.T) {
	h := usedCluster(t)
	earlier := h.state
	h.must(tenants.RemoveDomains{Host: "shop.acme.com"})
	h.must(tenants.AddDomain{Host: "shop.acme.com", Key: "next"})
	if key := h.state.WithNewGeneration(earlier, GenerationStart{Kind: "restore"}).Tenants().Domains().KeyOf("shop.acme.com"); key != "next" {
		t.Errorf("it belongs to %q", key)
	}
}
