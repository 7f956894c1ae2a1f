package controlplane

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stead-io/stead/api/transport"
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
