//go:build linux

package compat

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// tokensSeen has the tokens of a release. Valid lasts for a century, and has signed up the key "trial-1".
type tokensSeen struct {
	Valid, Revoked string
	Listed         object
}

// TestTokenOfRelease signs up a key with a recorded token, which must still have its prefix and its list of variables.
func TestTokenOfRelease(t *testing.T) {
	t.Parallel()
	forReleases(t, tier.Size(shortReleases, releasesFrom(level15Release)), "deployed-stopped", func(t *testing.T, s *sidecars) {
		s.startAll()
		same(t, "the host of the sign-up", s.want.Lines["trial-1"], s.visit("http://"+s.proxy.address, "trial.example.com"))
		f := func(body string, want int) {
			t.Helper()
			var got response
			wait.For(t, "the key's slot", func() bool {
				got = s.sendWithToken(s.want.Tokens.Valid, "POST", "/v1/keys/create", body)
				return got.status != http.StatusServiceUnavailable
			})
			if got.status != want {
				t.Errorf("%s: %d %s, want %d", body, got.status, got.body, want)
			}
		}
		f(`{"key": "trial-1"}`, http.StatusConflict)
		f(`{"key": "without-prefix"}`, http.StatusForbidden)
		f(`{"key": "trial-2", "program": "notes", "env": ["GREETING=unlisted"]}`, http.StatusForbidden)
		f(`{"key": "trial-2", "program": "notes", "env": ["PLAN=today"]}`, http.StatusOK)
		if got := string(s.request("GET", "/trial-2/lines", "")); !strings.Contains(got, "PLAN=today") {
			t.Errorf("the new key: %s", got)
		}
	})
}

// compareTokens checks the list of tokens, and that the member accepts only the valid one.
func (s *sidecars) compareTokens(when string) {
	s.t.Helper()
	want := s.want.Tokens
	same(s.t, when+", tokens", want.Listed, get(s.t, s.control.address, "/v1/tokens"))
	same(s.t, when+", the valid token", http.StatusOK, s.sendWithToken(want.Valid, "GET", "/v1/whoami", "").status)
	same(s.t, when+", the revoked token", http.StatusUnauthorized, s.sendWithToken(want.Revoked, "GET", "/v1/whoami", "").status)
}

func (s *sidecars) sendWithToken(token, method, path, body string) response {
	s.t.Helper()
	return send(s.t, method, "http://"+s.control.address+path, []byte(body), "Authorization", "Bearer "+token)
}
