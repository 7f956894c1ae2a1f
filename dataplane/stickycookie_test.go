package dataplane

import (
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/forward"
	"github.com/stead-io/stead/internal/http/forwarded"
	"github.com/stead-io/stead/internal/testkit/logs"
)

const (
	keyA = "QnbJMxpy6eEEA9z-JCnHYw"
	keyB = "9UBv31XqPmhviSHHVaDXIg"
)

// TestUnusableStickyCookie checks that a client whose cookie cannot be used is served, and that its cookie is replaced
// if there is no key in it, or different ones.
func TestUnusableStickyCookie(t *testing.T) {
	t.Parallel()
	node, cert := startNode(t, resp(okResponse)), newServerCert(t)
	view := ringWithRules(t, api.NoKeySticky, []string{"header:X-Shard-Key"}, up("n1", node.address()))
	plain, _ := start(t, view)
	secure, _ := start(t, view, cert.security(t))
	client := cert.client(t)
	f := func(cookie, want string, wantSet bool) {
		t.Helper()
		http1, _ := ask(t, plain, "GET / HTTP/1.1\r\nHost: h\r\nCookie: "+cookie+"\r\n\r\n")
		http2, _ := do(t, client, request(t, secure, "GET", "/", nil, "Cookie: "+cookie))
		for _, response := range []*http.Response{http1, http2} {
			received, set := node.next(t).raw, ""
			for _, c := range response.Cookies() {
				set = c.Value
			}
			if response.StatusCode != 200 || (set != "") != wantSet || len(response.Cookies()) > 1 {
				t.Errorf("%s, %q: %s, the cookie is set to %q", response.Proto, cookie, response.Status, set)
			}
			key := want
			if key == "" {
				key = set
			}
			if wantSet && set != key || len(key) != 22 || !strings.Contains(received, routeHeaders(view, key)) {
				t.Errorf("%s, %q: the cookie is set to %q, the node got %q", response.Proto, cookie, set, received)
			}
		}
	}
	f("stead-key=", "", true)
	f("stead-key", "", true)
	f(`stead-key=""`, "", true)
	f("stead-key=a,b", "", true)
	f(`a=b; stead-key="`+keyA, "", true)
	f("stead-key="+strings.Repeat("k", api.KeyLengthMax+1), "", true)
	f(`stead-key="`+keyA+`"`, keyA, false)
	f("stead-key=; stead-key="+keyA, keyA, false)
	f("stead-key="+keyA+"; stead-key="+keyA, keyA, false)
	f("stead-key="+keyA+"; a=b; stead-key="+keyB, keyA, true)
}

func TestInvalidStickyCookie(t *testing.T) {
	t.Parallel()
	f := func(want string, edit func(*forward.StickyCookie)) {
		t.Helper()
		config := NewConfig()
		edit(&config.StickyCookie)
		if err := config.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", config.StickyCookie, err, want)
		}
	}
	for _, name := range []string{"", "a b", "a=b", "a;b", `"a"`, "ä", strings.Repeat("n", forward.CookieNameMax+1)} {
		f("not a valid name", func(c *forward.StickyCookie) { c.Name = name })
	}
	f("SameSite", func(c *forward.StickyCookie) { c.SameSite = "" })
	f("Secure", func(c *forward.StickyCookie) { c.Secure = "yes" })
	f("its SameSite is none", func(c *forward.StickyCookie) { c.SameSite, c.Secure = forward.SameSiteNone, forward.SecureNever })
	f("begins with __Secure-", func(c *forward.StickyCookie) { c.Name, c.Secure = "__Secure-key", forward.SecureNever })
	f("begins with __Host-", func(c *forward.StickyCookie) { c.Name, c.Secure = "__host-key", forward.SecureNever })
	f("with a domain", func(c *forward.StickyCookie) { c.Name, c.Domain = "__Host-key", "example.com" })
	for _, domain := range []string{".", "a..b", "example.com.", "example.com:80", "https://example.com", "*.example.com", "127.0.0.1", "::1", "a;b", "-a.b", "bücher.example"} {
		f("not a valid domain", func(c *forward.StickyCookie) { c.Domain = domain })
	}
	for _, age := range []time.Duration{-time.Second, time.Millisecond, forward.DurationMax + time.Second} {
		f("maximum age", func(c *forward.StickyCookie) { c.MaxAge = age })
	}
}

// TestStickyCookieAfterBalancer checks that the cookie is Secure if a trusted balancer has ended the client's TLS.
func TestStickyCookieAfterBalancer(t *testing.T) {
	t.Parallel()
	node := startNode(t, resp(okResponse))
	view := ringWithRules(t, api.NoKeySticky, jsonRules, up("n1", node.address()))
	networks, err := forwarded.ParseNetworks([]string{"127.0.0.0/8"})
	if err != nil {
		t.Fatal(err)
	}
	trusting, _ := start(t, view, func(c *Config) { c.Trail.TrustedProxies = networks })
	other, _ := start(t, view)
	f := func(proxy *Proxy, fields string, want bool) {
		t.Helper()
		response, _ := ask(t, proxy, "GET / HTTP/1.1\r\nHost: h\r\n"+fields+"\r\n")
		if cookies := response.Cookies(); len(cookies) != 1 || cookies[0].Secure != want {
			t.Errorf("%q: got %v", fields, cookies)
		}
	}
	f(trusting, "X-Forwarded-Proto: https\r\n", true)
	f(trusting, "Forwarded: for=192.0.2.7;proto=https\r\n", true)
	f(trusting, "X-Forwarded-Proto: http\r\n", false)
	f(trusting, "", false)
	f(other, "X-Forwarded-Proto: https\r\n", false)
}

// TestServiceSetsStickyCookie checks that clients keep their keys if the service sets a cookie of the same name, that the
// service can delete the cookie, and that its other cookies are forwarded.
func TestServiceSetsStickyCookie(t *testing.T) {
	t.Parallel()
	const set = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\nset-cookie: id=app; Path=/\r\nSet-Cookie: id2=x\r\nSet-Cookie: %\r\n\r\n"
	f := func(noKey api.NoKey, last, cookie string, want ...string) {
		t.Helper()
		log := logs.New(t)
		node := startNode(t, resp(strings.Replace(set, "%", last, 1)))
		proxy, _ := start(t, ringWithRules(t, noKey, jsonRules, up("n1", node.address())), func(c *Config) {
			c.StickyCookie.Name, c.Logger = "id", log.Logger()
		})
		for range 2 {
			response, _ := ask(t, proxy, "GET / HTTP/1.1\r\nHost: h\r\nCookie: "+cookie+"\r\n\r\n")
			if got := response.Header.Values("Set-Cookie"); !slices.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		warnings := 0
		for _, line := range log.From(slog.LevelWarn) {
			if line.Fields["cookie"] == "id" {
				warnings++
			}
		}
		if want := map[api.NoKey]int{api.NoKeySticky: 1}[noKey]; warnings != want {
			t.Errorf("%d warnings with %s, want %d", warnings, noKey, want)
		}
	}
	f(api.NoKeySticky, "ID=y", "id="+keyA, "id2=x", "ID=y")
	f(api.NoKeySticky, "id=; Max-Age=0", "id="+keyA, "id2=x", "id=; Max-Age=0")
	f(api.NoKeySticky, `id = "z"`, "id="+keyA, "id2=x")
	f(api.NoKeyAny, "id=y", "id="+keyA, "id=app; Path=/", "id2=x", "id=y")
}
