package controlplane

import (
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/tests/tier"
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
	f("GET", "/v1/cluster", "Sec-Fetch-Site: cross-site", 200, "")
	f("PATCH", "/v1/cluster", "Sec-Fetch-Site: cross-site", 403, "")
	f("PATCH", "/v1/cluster", "Origin: http://example.com", 403, "")
	f("PATCH", "/v1/cluster", "Origin: http://"+member.APIAddr(), 200, "")
}

// TestOtherSitesGetNoKeys: a member takes requests about keys and jobs from its own pages and from programs, but not from other pages.
func TestOtherSitesGetNoKeys(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	member := newLone(t, nil)
	var sent sync.WaitGroup // a request that passes may wait half a minute for a node
	defer sent.Wait()
	f := func(refused bool, headers ...string) {
		t.Helper()
		for _, path := range []string{"/v1/keys", "/v1/keys/show?key=a", "/v1/%6beys", "/v1/jobs", "/v1/archive", "/v1/archive/history?key=a"} {
			request, err := http.NewRequest("GET", "http://"+member.APIAddr()+path, nil)
			if err != nil {
				t.Fatal(err)
			}
			for _, header := range headers {
				name, value, _ := strings.Cut(header, ": ")
				request.Header.Set(name, value)
			}
			request.Host = request.Header.Get("Host")
			sent.Go(func() {
				response, err := http.DefaultClient.Do(request)
				if err != nil {
					t.Error(err)
					return
				}
				_ = response.Body.Close()
				if (response.StatusCode == http.StatusForbidden) != refused || response.Header.Get("Access-Control-Allow-Origin") != "" {
					t.Errorf("%s with %q: %d %v", path, headers, response.StatusCode, response.Header)
				}
			})
		}
	}
	const browser, actor = "Accept-Language: en", "Stead-Actor: console"
	f(false)
	f(false, "Host: control.example")
	f(false, "Host: control.example", "Accept-Language: *", "Sec-Fetch-Mode: cors") // Node.js
	f(false, browser, "Sec-Fetch-Site: same-origin")
	f(false, browser, "Sec-Fetch-Site: none", "Host: localhost:7400")
	f(false, browser, actor, "Host: [2001:db8::1]:7400")
	f(true, browser, "Sec-Fetch-Site: cross-site")
	f(true, browser, actor, "Sec-Fetch-Site: same-site")
	f(true, browser)
	f(true, browser, actor, "Host: other.example")
	f(true, browser, "Sec-Fetch-Site: same-origin", "Host: other.example")
}
