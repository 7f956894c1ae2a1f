package controlplane

import (
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/access"
)

// TestConsoleIsServed: a member serves the pages, and leads browsers to them.
func TestConsoleIsServed(t *testing.T) {
	t.Parallel()
	member := newLone(t, nil)
	f := func(method, path, header string, status int, location string) {
		t.Helper()
		request, err := http.NewRequest(method, "http://"+member.APIAddr()+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		if name, value, given := strings.Cut(header, ": "); given {
			request.Header.Set(name, value)
		}
		client := &http.Client{CheckRedirect: transport.NoRedirect}
		response, err := client.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		if response.StatusCode != status || response.Header.Get("Location") != location {
			t.Errorf("%s %s with %q: %d to %q, want %d to %q", method, path, header, response.StatusCode, response.Header.Get("Location"), status, location)
		}
	}
	f("GET", "/ui/", "", 200, "")
	f("GET", "/ui", "", 307, "/ui/")
	f("GET", "/", "Accept: text/html,*/*;q=0.8", 303, "ui/")
	f("GET", "/", "Accept: */*", 404, "")
	f("GET", "/v1/cluster", "Sec-Fetch-Site: cross-site", 403, "")
	f("PATCH", "/v1/cluster", "Sec-Fetch-Site: cross-site", 403, "")
	f("PATCH", "/v1/cluster", "Origin: http://example.com", 403, "")
	f("PATCH", "/v1/cluster", "Origin: http://"+member.APIAddr(), 200, "")
}

// TestPagesOfOtherSites: without TLS, a browser needs a name of the cluster or a valid token, also on the routes that need no token. A page
// that has neither does not learn the cluster's id.
func TestPagesOfOtherSites(t *testing.T) {
	t.Parallel()
	const token = "ann-0123456789abcdef"
	file := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(file, []byte("operator ann "+token), 0o600); err != nil {
		t.Fatal(err)
	}
	tokens, err := access.LoadTokens(file, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	member := newLone(t, func(c *Config) { c.Tokens = tokens })
	f := func(status int, host string, headers ...string) {
		t.Helper()
		request, err := http.NewRequest("GET", "http://"+member.APIAddr()+"/v1/roster", nil)
		if err != nil {
			t.Fatal(err)
		}
		request.Host = host
		for _, header := range headers {
			name, value, _ := strings.Cut(header, ": ")
			request.Header.Set(name, value)
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		if namesCluster := response.Header[api.HeaderCluster] != nil; response.StatusCode != status || namesCluster != (status == http.StatusOK) {
			t.Errorf("%s with %q: %d %v", host, headers, response.StatusCode, response.Header)
		}
	}
	const browser = "Accept-Language: en"
	f(200, "balancer.example")
	f(200, "localhost:9400", browser)
	f(200, "balancer.example", browser, "Authorization: Bearer "+token)
	f(403, "other.example", browser)
	f(403, "other.example", browser, "Authorization: Bearer guessed")
	f(421, "shop.example", browser, "Stead-Node: n1") // a proxy must learn that the node is elsewhere
}
