package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
	"github.com/stead-io/stead/internal/tokens"
)

func tokenNamed(name string) tenants.CreateToken {
	return tenants.CreateToken{Name: name, Role: "tenants", Digest: tokens.Digest(name)}
}

func revocationOf(name string) tenants.RevokeToken {
	return tenants.RevokeToken{Name: name}
}

func TestTokens(t *testing.T) {
	h := managed(t, 2)
	h.must(tokenNamed("b"))
	h.must(tokenNamed("a"))
	h.refuse(api.CodeConflict, tokenNamed("a"))
	f := func(code api.Code, change func(*tenants.CreateToken)) {
		t.Helper()
		command := tokenNamed("c")
		change(&command)
		h.refuse(code, command)
	}
	f(api.CodeConflict, func(c *tenants.CreateToken) { c.Digest = tokens.Digest("a") })
	f(api.CodeInvalid, func(c *tenants.CreateToken) { c.Name = "a b" })
	f(api.CodeInvalid, func(c *tenants.CreateToken) { c.Role = "operator" })
	f(api.CodeInvalid, func(c *tenants.CreateToken) { c.Digest = strings.ToUpper(c.Digest) })
	f(api.CodeInvalid, func(c *tenants.CreateToken) { c.Prefix = "%2" })
	f(api.CodeInvalid, func(c *tenants.CreateToken) { c.Variables = []string{"A=b"} })
	f(api.CodeInvalid, func(c *tenants.CreateToken) { c.Variables = []string{"STEAD_KEY"} })
	f(api.CodeInvalid, func(c *tenants.CreateToken) { c.Variables = slices.Repeat([]string{"A"}, tokens.ListMax+1) })
	f(api.CodeInvalid, func(c *tenants.CreateToken) { c.Programs = []string{""} })
	f(api.CodeInvalid, func(c *tenants.CreateToken) { c.Expires = h.state.Time() })
	f(api.CodeInvalid, func(c *tenants.CreateToken) {
		c.Expires = time.Date(9999, 12, 31, 23, 0, 0, 0, time.FixedZone("", -7200))
	})

	earlier := h.state
	h.must(revocationOf("a"))
	h.refuse(api.CodeNotFound, revocationOf("a"))
	knows := func(state *State, name string) bool {
		_, found := state.Tenants().Tokens().WithDigest(tokens.Digest(name))
		return found
	}
	if !knows(earlier, "a") || knows(h.state, "a") || !knows(h.state, "b") || knows(h.state.ForArchive(), "b") {
		t.Errorf("before the revocation: %+v; afterwards: %+v", earlier.Tenants().Tokens(), h.state.Tenants().Tokens())
	}
	if restored := h.state.WithNewGeneration(earlier, GenerationStart{Kind: "restore"}); knows(restored, "a") || !knows(restored, "b") {
		t.Errorf("a restore has changed the tokens: %+v", restored.Tenants().Tokens())
	}
}

func TestTokensAreLimited(t *testing.T) {
	h := managed(t, 2)
	for i := range tenants.TokensMax - 1 {
		h.state.tenants.Tokens.List = append(h.state.tenants.Tokens.List, tenants.Token{TokenCreation: tokenNamed(fmt.Sprintf("t%04d", i)).TokenCreation})
	}
	h.must(tokenNamed("last"))
	h.refuse(api.CodeConflict, tokenNamed("more"))
}

func TestHostsOfTokens(t *testing.T) {
	h := managed(t, 2)
	h.state.Settings.Keys = []string{"host:{key}.example.com", "header:X-Key"}
	for _, add := range []tenants.AddDomain{
		{Host: "*.example.com"}, {Host: "shared.test"}, {Host: "*.shared.test"}, {Host: "api.test", API: true},
		{Host: "victim.test", Key: "bob"}, {Host: "*.victim.test", Key: "bob"}, {Host: "www.victim.test", Redirect: "victim.test"},
		{Host: "old.test", Redirect: "target.test"},
	} {
		h.must(add)
	}
	for _, host := range []string{
		"victim.test", "a.victim.test", "www.victim.test", "bob.example.com", "shared.test", "a.shared.test", "api.test",
		"target.test", "example.com", "www.bob.example.com", "a.b.bob.example.com",
	} {
		for _, target := range []string{"", "acme.example.com"} {
			_, result := h.state.Preview(tenants.AddDomain{Host: host, Key: "acme", Redirect: target, ByToken: true})
			if got := result.Problem; got == nil || got.Code != api.CodeHostTaken || got.Detail != host+" is not free for this key" {
				t.Errorf("a token adds %s: %v", host, got)
			}
		}
	}
	h.refuse(api.CodeForbidden, tenants.AddDomain{Host: "*.acme.test", Key: "acme", ByToken: true})
	h.refuse(api.CodeForbidden, tenants.AddDomain{Host: "acme.test", Key: "acme", Redirect: "victim.test", ByToken: true})
	h.must(tenants.AddDomain{Host: "acme.example.com", Key: "acme", ByToken: true})
	h.must(tenants.AddDomain{Host: "www.acme.example.com", Key: "acme", ByToken: true})
	h.must(tenants.AddDomain{Host: "acme.test", Key: "acme", ByToken: true})
	h.must(tenants.AddDomain{Host: "www.acme.test", Key: "acme", Redirect: "acme.test", ByToken: true})

	h.refuse(api.CodeNotFound, tenants.RemoveDomains{Host: "victim.test", TokenPrefix: new("ac")})
	h.refuse(api.CodeNotFound, tenants.RemoveDomains{Host: "api.test", TokenPrefix: new("")})
	h.refuse(api.CodeNotFound, tenants.RemoveDomains{Host: "*.example.com", TokenPrefix: new("")})
	h.must(tenants.RemoveDomains{Host: "acme.test", TokenPrefix: new("ac")})

	h.state.Settings.NoKey = api.NoKeyAny
	h.refuse(api.CodeForbidden, tenants.AddDomain{Host: "acme.test", Key: "acme", ByToken: true})
}

func TestAPIHosts(t *testing.T) {
	h := managed(t, 2)
	h.state.Settings.Keys = []string{"host:{key}.example.com"}
	h.must(tenants.AddDomain{Host: "acme.test", Key: "acme"})
	h.refuse(api.CodeHostTaken, tenants.AddDomain{Host: "acme.test", API: true, Force: true})
	h.refuse(api.CodeHostTaken, tenants.AddDomain{Host: "api.example.com", API: true})
	h.refuse(api.CodeInvalid, tenants.AddDomain{Host: "*.api.test", API: true})
	h.refuse(api.CodeInvalid, tenants.AddDomain{Host: "api.test", Key: "acme", API: true})
	h.must(tenants.AddDomain{Host: "api.example.com", API: true, Force: true})
	h.must(tenants.AddDomain{Host: "api.test", API: true})
	h.must(tenants.AddDomain{Host: "api.test", Certificate: testCertificate})
	h.refuse(api.CodeHostTaken, tenants.AddDomain{Host: "api.test", Key: "acme"})
	h.refuse(api.CodeHostTaken, tenants.AddDomain{Host: "api.test", Redirect: "acme.test", Force: true})
	if got := h.state.Tenants().Domains().APIHosts(); !slices.Equal(got, []string{"api.example.com", "api.test"}) {
		t.Errorf("the hosts of the API are %q", got)
	}
}
