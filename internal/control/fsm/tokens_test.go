package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/tokens"
)

func tokenNamed(name string) CreateToken {
	return CreateToken{api.TokenCreation{Name: name, Role: "tenants", Digest: tokens.Digest(name)}}
}

func revocationOf(name string) RevokeToken { return RevokeToken{api.TokenRevocation{Name: name}} }

func TestTokens(t *testing.T) {
	h := managed(t, 2)
	h.must(tokenNamed("b"))
	h.must(tokenNamed("a"))
	h.refuse(api.CodeConflict, tokenNamed("a"))
	f := func(code api.Code, change func(*CreateToken)) {
		t.Helper()
		command := tokenNamed("c")
		change(&command)
		h.refuse(code, command)
	}
	f(api.CodeConflict, func(c *CreateToken) { c.Digest = tokens.Digest("a") })
	f(api.CodeInvalid, func(c *CreateToken) { c.Name = "a b" })
	f(api.CodeInvalid, func(c *CreateToken) { c.Role = "operator" })
	f(api.CodeInvalid, func(c *CreateToken) { c.Digest = strings.ToUpper(c.Digest) })
	f(api.CodeInvalid, func(c *CreateToken) { c.Prefix = "%2" })
	f(api.CodeInvalid, func(c *CreateToken) { c.Variables = []string{"A=b"} })
	f(api.CodeInvalid, func(c *CreateToken) { c.Variables = []string{"STEAD_KEY"} })
	f(api.CodeInvalid, func(c *CreateToken) { c.Variables = slices.Repeat([]string{"A"}, tokens.ListMax+1) })
	f(api.CodeInvalid, func(c *CreateToken) { c.Programs = []string{""} })
	f(api.CodeInvalid, func(c *CreateToken) { c.Expires = h.state.Time() })
	f(api.CodeInvalid, func(c *CreateToken) { c.Expires = time.Date(9999, 12, 31, 23, 0, 0, 0, time.FixedZone("", -7200)) })

	earlier := h.state
	h.must(revocationOf("a"))
	h.refuse(api.CodeNotFound, revocationOf("a"))
	knows := func(state *State, name string) bool {
		_, found := TokensOf(state).WithDigest(tokens.Digest(name))
		return found
	}
	if !knows(earlier, "a") || knows(h.state, "a") || !knows(h.state, "b") || knows(h.state.ForArchive(), "b") {
		t.Errorf("before the revocation: %+v; afterwards: %+v", TokensOf(earlier), TokensOf(h.state))
	}
	if restored := h.state.WithNewGeneration(earlier, GenerationStart{Kind: "restore"}); knows(restored, "a") || !knows(restored, "b") {
		t.Errorf("a restore has changed the tokens: %+v", TokensOf(restored))
	}
}

func TestTokensAreLimited(t *testing.T) {
	h := managed(t, 2)
	for i := range tokensMax - 1 {
		h.state.parts.Tokens.List = append(h.state.parts.Tokens.List, Token{TokenCreation: tokenNamed(fmt.Sprintf("t%04d", i)).TokenCreation})
	}
	h.must(tokenNamed("last"))
	h.refuse(api.CodeConflict, tokenNamed("more"))
}

func TestHostsOfTokens(t *testing.T) {
	h := managed(t, 2)
	h.state.Settings.Keys = []string{"host:{key}.example.com", "header:X-Key"}
	for _, add := range []AddDomain{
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
			_, result := h.state.Preview(AddDomain{Host: host, Key: "acme", Redirect: target, ByToken: true})
			if got := result.Problem; got == nil || got.Code != api.CodeHostTaken || got.Detail != host+" is not free for this key" {
				t.Errorf("a token adds %s: %v", host, got)
			}
		}
	}
	h.refuse(api.CodeForbidden, AddDomain{Host: "*.acme.test", Key: "acme", ByToken: true})
	h.refuse(api.CodeForbidden, AddDomain{Host: "acme.test", Key: "acme", Redirect: "victim.test", ByToken: true})
	h.must(AddDomain{Host: "acme.example.com", Key: "acme", ByToken: true})
	h.must(AddDomain{Host: "www.acme.example.com", Key: "acme", ByToken: true})
	h.must(AddDomain{Host: "acme.test", Key: "acme", ByToken: true})
	h.must(AddDomain{Host: "www.acme.test", Key: "acme", Redirect: "acme.test", ByToken: true})

	h.refuse(api.CodeNotFound, RemoveDomains{Host: "victim.test", TokenPrefix: new("ac")})
	h.refuse(api.CodeNotFound, RemoveDomains{Host: "api.test", TokenPrefix: new("")})
	h.refuse(api.CodeNotFound, RemoveDomains{Host: "*.example.com", TokenPrefix: new("")})
	h.must(RemoveDomains{Host: "acme.test", TokenPrefix: new("ac")})

	h.state.Settings.NoKey = api.NoKeyAny
	h.refuse(api.CodeForbidden, AddDomain{Host: "acme.test", Key: "acme", ByToken: true})
}

func TestAPIHosts(t *testing.T) {
	h := managed(t, 2)
	h.state.Settings.Keys = []string{"host:{key}.example.com"}
	h.must(AddDomain{Host: "acme.test", Key: "acme"})
	h.refuse(api.CodeHostTaken, AddDomain{Host: "acme.test", API: true, Force: true})
	h.refuse(api.CodeHostTaken, AddDomain{Host: "api.example.com", API: true})
	h.refuse(api.CodeInvalid, AddDomain{Host: "*.api.test", API: true})
	h.refuse(api.CodeInvalid, AddDomain{Host: "api.test", Key: "acme", API: true})
	h.must(AddDomain{Host: "api.example.com", API: true, Force: true})
	h.must(AddDomain{Host: "api.test", API: true})
	h.must(AddDomain{Host: "api.test", Certificate: testCertificate})
	h.refuse(api.CodeHostTaken, AddDomain{Host: "api.test", Key: "acme"})
	h.refuse(api.CodeHostTaken, AddDomain{Host: "api.test", Redirect: "acme.test", Force: true})
	if got := DomainsOf(h.state).APIHosts(); !slices.Equal(got, []string{"api.example.com", "api.test"}) {
		t.Errorf("the hosts of the API are %q", got)
	}
}
