package fsm

import (
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
)

func TestRedirects(t *testing.T) {
	h := managed(t, 2)
	h.state.Settings.Keys = []string{"host:{key}.example.com"}
	want := func(host, key, target string) {
		t.Helper()
		if got := h.state.Tenants().Domains().Find(host); got == nil || got.Key != key || got.Redirect != target {
			t.Fatalf("%s is %+v", host, got)
		}
	}
	f := func(add tenants.AddDomain, key, target string) {
		t.Helper()
		h.must(add)
		want(add.Host, key, target)
	}
	f(tenants.AddDomain{Host: "acme.com", Key: "acme"}, "acme", "")
	f(tenants.AddDomain{Host: "www.acme.com", Certificate: testCertificate, Key: "acme"}, "acme", "")
	before := h.state.Tenants().Domains().Revision
	f(tenants.AddDomain{Host: "www.acme.com", Redirect: "acme.com"}, "acme", "acme.com")
	if changed := h.state.Tenants().Domains().After(before).Changed; len(changed) != 1 || changed[0].Certificate == nil {
		t.Errorf("proxies get %+v", changed)
	}
	f(tenants.AddDomain{Host: "www.acme.com", Renew: true}, "acme", "acme.com")
	f(tenants.AddDomain{Host: "bob.test", Redirect: "bob.example.com"}, "bob", "bob.example.com")
	f(tenants.AddDomain{Host: "away.test", Redirect: "elsewhere.test"}, "", "elsewhere.test")
	for _, pair := range [][2]string{{"a.test", "a.test"}, {"acme.com", "www.acme.com"}, {"acme.com", "a.test"}, {"a.test", "www.acme.com"}, {"*.a.test", "a.test"}, {"a.test", "*.a.test"}} {
		h.refuse(api.CodeInvalid, tenants.AddDomain{Host: pair[0], Redirect: pair[1], Force: true})
	}
	h.refuse(api.CodeHostTaken, tenants.AddDomain{Host: "www.acme.com", Key: "other", Redirect: "a.test", Force: true})
	h.refuse(api.CodeHostTaken, tenants.AddDomain{Host: "old.example.com", Redirect: "new.example.com"})
	f(tenants.AddDomain{Host: "old.example.com", Redirect: "new.example.com", Force: true}, "new", "new.example.com")
	h.refuse(api.CodeHostTaken, tenants.AddDomain{Host: "old.example.com", Key: "new"})
	f(tenants.AddDomain{Host: "bob.test", Key: "bob"}, "bob", "")

	h.must(tenants.RemoveDomains{Host: "acme.com"})
	if h.must(tenants.ChangeLife{Key: "acme", Ended: "1"}); h.state.Tenants().Domains().Find("www.acme.com") != nil {
		t.Error("a deleted key keeps its redirect")
	}
	h.must(tenants.ChangeLife{Key: "acme", Begun: "1"})
	want("www.acme.com", "acme", "acme.com")
	h.state = h.state.WithNewGeneration(h.state, GenerationStart{Kind: "restore"})
	want("www.acme.com", "acme", "acme.com")
}
