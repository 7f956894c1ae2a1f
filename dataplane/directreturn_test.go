package dataplane

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/dataplane/internal/accesslog"
	"github.com/stead-io/stead/dataplane/internal/forward"
	"github.com/stead-io/stead/internal/linktoken"
	"github.com/stead-io/stead/tests/wait"
)

// TestDirectReturn: only the page that a node has sent back gets its credentials restored, and may read the response.
func TestDirectReturn(t *testing.T) {
	t.Parallel()
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Access-Control-Allow-Origin", "https://app.example")
		if r.URL.Path == "/kv/moved" {
			http.Redirect(w, r, "/kv/a", http.StatusFound)
			return
		}
		fmt.Fprint(w, r.RequestURI, r.Header["Origin"], r.Header["Cookie"], r.Header["Authorization"], r.Header["Stead-Direct"])
	}))
	t.Cleanup(node.Close)
	view := directRing(t, node.Listener.Addr().String(), unchanged)
	path, logged := logToFile(t, accesslog.JSON)
	proxy, _ := start(t, view, logged, func(c *Config) { c.Trail = forward.NewForwardingConfig() })
	const base, page = "http://shop.example", "Host: shop.example\r\nOrigin: null\r\n" + goAgent
	link := func(target, address string, made time.Time) string {
		first := linktoken.Request{Method: "POST", Target: "/kv/up", Base: base, Header: http.Header{
			"Origin": {base}, "Cookie": {"user=ann"}, "Authorization": {"first"}, "X-Forwarded-For": {address},
		}}
		return strings.TrimPrefix(linktoken.AddReturn(view.Settings.HashKey, first, http.StatusSeeOther, target, made), base)
	}
	f := func(line, fields, wantOrigin, wantBody string) *http.Response {
		t.Helper()
		response, body := ask(t, proxy, line+" HTTP/1.1\r\n"+fields+"\r\n")
		if origin := strings.Join(response.Header["Access-Control-Allow-Origin"], ","); origin != wantOrigin || !strings.Contains(body, wantBody) {
			t.Errorf("%.30s with %q: allows %q, the body is %q", line, fields, origin, body)
		}
		return response
	}
	valid := link("/kv/a?x=1", "127.0.0.1", time.Now())
	f("GET "+valid, page, "null", "/kv/a?x=1["+base+"] [user=ann] [first] []")
	f("GET "+valid, page+"Cookie: user=ann\r\nAuthorization: gateway\r\n", "null", "[user=ann] [gateway]")
	f("GET "+link("/none", "127.0.0.1", time.Now()), page, "null", "no_key")
	next := f("GET "+link("/kv/moved", "127.0.0.1", time.Now()), page, "null", "").Header.Get("Location")
	f("GET "+strings.TrimPrefix(next, base), page, "null", "/kv/a["+base+"] [user=ann]")
	allowed := f("OPTIONS "+valid, page+"Access-Control-Request-Method: GET\r\nAccess-Control-Request-Headers: x-own\r\n", "null", "").Header
	if allowed.Get("Access-Control-Allow-Headers") != "x-own" || allowed.Get("Access-Control-Allow-Methods") != "GET" {
		t.Errorf("preflight: %v", allowed)
	}

	const services, plain = "https://app.example", "?x=1[null] [] []"
	f("GET /kv/a?x=1", page, services, plain)
	f("DELETE "+valid, page, services, plain)
	f("OPTIONS "+valid, page+"Access-Control-Request-Method: DELETE\r\n", services, plain)
	f("GET "+strings.Replace(valid, "/a", "/b", 1), page, services, plain)
	f("GET "+valid, strings.Replace(page, "shop", "other", 1), services, plain)
	f("GET "+link("/kv/a?x=1", "192.0.2.1", time.Now()), page, services, plain)
	f("GET "+link("/kv/a?x=1", "127.0.0.1", time.Now().Add(-time.Hour)), page, services, plain)
	f("GET "+valid, page+"Cookie: user=bob\r\n", services, "?x=1[null] [user=bob] []")
	f("GET "+valid, "Host: shop.example\r\n", services, "?x=1[] [] []")
	f("GET /kv/last", page, services, "")
	wait.For(t, "the requests in the log", func() bool { return strings.Count(readFile(t, path), "\n") == 16 })
	if log := readFile(t, path); strings.Contains(log, linktoken.ReturnParameter) {
		t.Errorf("a token is logged: %s", log)
	}
	f("GET /kv/a?stead-return=AAAA", page, services, "/kv/a?stead-return=AAAA[null]")
}
