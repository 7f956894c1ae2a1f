//go:build e2e && linux

package e2e

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/internal/testkit/authority"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// recipeSite is one cache of the manual, behind a proxy for HTTP and HTTPS. The proxy trusts the test as a load balancer.
type recipeSite struct {
	origin    *http.ServeMux
	addresses map[string]string // of the proxy, by scheme
	client    *http.Client
}

func startRecipeSite(t *testing.T, recipe cacheRecipe) *recipeSite {
	recipe.need(t)
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableCompression: true}
	s := &recipeSite{origin: http.NewServeMux(), client: &http.Client{Transport: transport, Timeout: wait.Limit}}
	origin := httptest.NewServer(s.origin)
	t.Cleanup(origin.Close)
	c := cluster.Start(t, cluster.Options{Members: 1, ControlArgs: append([]string{"--cache"}, planAtOnce...)})
	// By this header, nginx lets a page expire at once. Varnish has no such header.
	const expiry = "sub vcl_backend_response { if (beresp.http.X-Accel-Expires) { set beresp.ttl = 1ms; } }"
	recipe.start(t, c, "n1", origin, "import std;", "import std; "+expiry)
	secure := cluster.FreeAddress(t)
	certificate, key := authority.SelfSigned(t, time.Hour, "example.com")
	c.AddProxy("--https-listen", secure, "--client-tls-cert", tempFileWith(t, certificate), "--client-tls-key", tempFileWith(t, key),
		"--trusted-proxies", "127.0.0.1/32")
	s.addresses = map[string]string{"http": c.ProxyAddrs[0], "https": secure}
	awaitServing(c, 1)
	t.Cleanup(transport.CloseIdleConnections)
	return s
}

// visit is a request for a recipePage. The zero value is a GET from http://example.com.
type visit struct {
	method, scheme, host string
	header               http.Header
	body                 io.Reader
}

func visitWith(name, value string) visit { return visit{header: http.Header{name: {value}}} }

// recipePage is a URL of a recipeSite that one test has for itself.
type recipePage struct {
	*recipeSite
	t                *testing.T
	path             string
	version, fetches atomic.Int64
}

// newPage adds a page to the origin.
func (s *recipeSite) newPage(t *testing.T, name string, serve func(*recipePage, http.ResponseWriter, *http.Request)) *recipePage {
	p := &recipePage{recipeSite: s, t: t, path: "/" + t.Name() + "/" + name}
	s.origin.HandleFunc(p.path, func(w http.ResponseWriter, r *http.Request) {
		p.fetches.Add(1)
		serve(p, w, r)
	})
	return p
}

// open returns when the response has begun.
func (p *recipePage) open(v visit) (*http.Response, error) {
	scheme := cmp.Or(v.scheme, "http")
	request, err := http.NewRequestWithContext(p.t.Context(), v.method, scheme+"://"+p.addresses[scheme]+p.path, v.body)
	if err != nil {
		return nil, err
	}
	request.Host = cmp.Or(v.host, "example.com")
	if v.header != nil {
		request.Header = v.header
	}
	return p.client.Do(request)
}

func (p *recipePage) try(v visit) (resp, error) {
	response, err := p.open(v)
	if err != nil {
		return resp{}, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return resp{response.StatusCode, response.Header, body}, err
}

func (p *recipePage) expect(v visit, status int) resp {
	p.t.Helper()
	got, err := p.try(v)
	if err != nil || got.status != status {
		p.t.Fatalf("%s for %+v: %d %.200q, %v; want %d", p.path, v, got.status, got.body, err, status)
	}
	return got
}

func (p *recipePage) expectBody(v visit, status int, want string) resp {
	p.t.Helper()
	got := p.expect(v, status)
	if string(got.body) != want {
		p.t.Fatalf("%s for %+v is %.200q, want %.200q", p.path, v, got.body, want)
	}
	return got
}

// awaitHit repeats a visit until the cache serves it. A cache may finish storing a page after the client has got it.
func (p *recipePage) awaitHit(v visit, status int, want string) {
	p.t.Helper()
	wait.For(p.t, fmt.Sprintf("a hit for %+v", v), func() bool { return p.expectBody(v, status, want).header.Get("X-Cache") == "HIT" })
}

// change changes the page at the origin, and purges it with the scheme and host of a visit.
func (p *recipePage) change(as visit) {
	p.t.Helper()
	p.version.Add(1)
	p.expect(visit{method: "PURGE", scheme: as.scheme, host: as.host}, http.StatusOK)
}

// describe returns the text of a page that depends on all that a request says about its user and its URL.
func (p *recipePage) describe(scheme, host, forwardedHost string, header http.Header) string {
	defaultPort := map[string]string{"http": ":80", "https": ":443"}[scheme]
	return fmt.Sprintln(p.version.Load(), scheme, strings.TrimSuffix(host, defaultPort), strings.TrimSuffix(forwardedHost, defaultPort),
		header["Authorization"], header["Cookie"], header["X-User"])
}

func (p *recipePage) servePersonal(w http.ResponseWriter, r *http.Request) {
	_, _ = io.WriteString(w, p.describe(r.Header.Get("X-Forwarded-Proto"), r.Host, r.Header.Get("X-Forwarded-Host"), r.Header))
}

// personal returns what servePersonal makes for a visit.
func (p *recipePage) personal(v visit) string {
	host := strings.ToLower(cmp.Or(v.host, "example.com"))
	return p.describe(cmp.Or(v.header.Get("X-Forwarded-Proto"), v.scheme, "http"), host, cmp.Or(v.header.Get("X-Forwarded-Host"), host), v.header)
}

// servePublic serves a page that caches may keep for an hour.
func (p *recipePage) servePublic(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "max-age=3600")
	p.servePersonal(w, r)
}

// expectPurgeWorks is the last step of a case with a personal page.
func (p *recipePage) expectPurgeWorks() {
	p.t.Helper()
	p.change(visit{})
	p.expectBody(visit{}, http.StatusOK, p.personal(visit{}))
}
