package fsm

import (
	"fmt"
	"testing"

	"github.com/stead-io/stead/api"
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
		if h.must(AddDomain{Host: host, Key: key}); DomainsOf(h.state).KeyOf(host) != want {
			t.Errorf("%s has key %q, want %q", host, DomainsOf(h.state).KeyOf(host), want)
		}
	}
	f("shop.acme.com", "acme", "acme")
	f("shop.acme.com", "", "acme")
	f("acme.example.com", "", "acme")
	f("*.example.com", "", "")
	f("*.acme.example.com", "acme", "acme")
	f("ann.acme.example.com", "", "acme")
	for _, host := range []string{"shop.acme.com", "bob.example.com", "*.example.com", "*.acme.com", "bob.acme.example.com"} {
		h.refuse(api.CodeHostTaken, AddDomain{Host: host, Key: "evil", Force: true})
	}
	h.refuse(api.CodeInvalid, AddDomain{Host: "forgot.the.key"})
	h.refuse(api.CodeBadKey, AddDomain{Host: "a.b", Key: "%"})
	h.refuse(api.CodeNotFound, RemoveDomains{})
	if h.must(RemoveDomains{Key: "acme"}); len(DomainsOf(h.state).Hosts) != 1 {
		t.Errorf("%d hosts are left", len(DomainsOf(h.state).Hosts))
	}
	h.state.Settings.NoKey = api.NoKeyAny
	h.refuse(api.CodeHostTaken, AddDomain{Host: "shop.acme.com", Key: "acme"})
	h.must(AddDomain{Host: "shop.acme.com", Key: "acme", Force: true})
}

func TestHostsHaveALimit(t *testing.T) {
	h := twoNodes(t)
	for i := range api.DomainsMax - 1 {
		h.state.parts.Domains.Hosts = append(h.state.parts.Domains.Hosts, &Domain{Host: fmt.Sprintf("%05d.test", i)})
	}
	h.must(AddDomain{Host: "last.test", Key: "a"})
	h.must(AddDomain{Host: "last.test", Key: "a"})
	h.refuse(api.CodeTooManyHosts, AddDomain{Host: "more.test", Key: "a"})
}

func TestAnOrderDoesNotReplaceAnOperatorsCertificate(t *testing.T) {
	h := twoNodes(t)
	h.must(AddDomain{Host: "a.test", Key: "a"})
	outcome := RecordOrder{Host: "a.test", Revised: DomainsOf(h.state).Hosts[0].Revised, Certificate: &domains.Certificate{}}
	h.must(AddDomain{Host: "a.test", Certificate: &domains.Certificate{}})
	h.refuse(api.CodeConflict, outcome)
	h.must(RemoveDomains{Host: "a.test"})
	h.refuse(api.CodeConflict, outcome)
}

func TestARestoreBringsBackNoHostOfAnErasedKey(t *testing.T) {
	h := usedCluster(t)
	h.must(AddDomain{Host: "erased.test", Key: "erased"})
	earlier := h.state
	h.erase("erased", true)
	restored := DomainsOf(h.state.WithNewGeneration(earlier, GenerationStart{Kind: "restore"}))
	if update := restored.After(DomainsOf(h.state).Revision); !update.IsWhole || len(update.Changed) != 1 || update.Changed[0].Host != "shop.acme.com" {
		t.Errorf("proxies get %+v", update)
	}
}

func TestARestoreReturnsNoHostToItsFormerKey(t *testing.T) {
	h := usedCluster(t)
	earlier := h.state
	h.must(RemoveDomains{Host: "shop.acme.com"})
	h.must(AddDomain{Host: "shop.acme.com", Key: "next"})
	if key := DomainsOf(h.state.WithNewGeneration(earlier, GenerationStart{Kind: "restore"})).KeyOf("shop.acme.com"); key != "next" {
		t.Errorf("it belongs to %q", key)
	}
}
