package dataplane

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/accesslog"
	"github.com/stead-io/stead/internal/domains"
	"github.com/stead-io/stead/internal/http/forwarded"
	"github.com/stead-io/stead/internal/linktoken"
	"github.com/stead-io/stead/internal/tokens"
)

// TestDispatch: each request reaches the node of its service, although all nodes are called n1.
func TestDispatch(t *testing.T) {
	t.Parallel()
	cluster, shop := twoServices(t)
	cluster.add("assets", naming(t, "assets", nil), "shop.test/assets", "/static")
	cluster.add("old", naming(t, "old", nil), "old.test")
	cluster.remove("old")
	shop.listHosts(&api.DomainRecord{Host: "customer.test", Key: "-acme"}, &api.DomainRecord{Host: "*.wild.test", Key: "-wild"})
	cluster.listHosts(&api.DomainRecord{Host: "shop.test"}, &api.DomainRecord{Host: "*.test", Key: "-main"})
	proxy := startWith(t, cluster, func(c *Config) { c.HealthPath = "/healthy" })
	expectVisits(t, proxy,
		"example.com/", "main",
		"SHOP.test.:80/cart", "shop",
		"shop.test/assets/a.css", "assets",
		"shop.test/assetsx", "shop",
		"example.com/static/a", "assets",
		"customer.test/static/a", "shop-acme",
		"a.wild.test/", "shop-wild",
		"other.test/", "main-main",
		"old.test/", "no_route",
		"old.test/healthy", "ok\n",
		"shop.test/assets/../cart", "ambiguous_path",
	)

	shop.listHosts(&api.DomainRecord{Host: "late.example", Key: "-late"})
	cluster.awaitBeat(t, func(beat api.ProxyBeat) bool { return beat.Services["shop"].Domains.Revision == shop.revision() })
	expectVisits(t, proxy, "late.example/", "shop-late", "a.wild.test/", "main")
}

// TestMeantService: a request that names a service reaches no other one, and that one only by its routes.
func TestMeantService(t *testing.T) {
	t.Parallel()
	cluster, _ := twoServices(t)
	proxy := startWith(t, cluster, func(*Config) {})
	f := func(url, meant, want string) {
		t.Helper()
		if got := visit(t, proxy, url, "Stead-Service: "+meant); got != want {
			t.Errorf("%s for %s: got %q, want %q", url, meant, got, want)
		}
	}
	f("shop.test/", "shop", "shop")
	f("other.test/", "main", "main")
	f("other.test/", "shop", "no_route")
	f("shop.test/", "main", "no_route")
}

// TestChallengeOfAnotherService: the first service lists the host of a route, whichever service gets its requests.
func TestChallengeOfAnotherService(t *testing.T) {
	t.Parallel()
	cluster, _ := twoServices(t)
	cluster.edit(func(list *api.ServiceList) { list.Services[0].Routes = []string{"part.test/only"} })
	cluster.listHosts(&api.DomainRecord{Host: "shop.test", IsOrdered: true}, &api.DomainRecord{Host: "part.test", IsOrdered: true})
	proxy := startWith(t, cluster, func(c *Config) { c.SealKey, c.HTTPSListen = make([]byte, 32), "127.0.0.1:0" })
	path := domains.ChallengePath + strings.Repeat("a", 43)
	want := proxy.seal.ForAccount(0).ChallengeResponse(strings.Repeat("a", 43))
	expectVisits(t, proxy, "shop.test"+path, want, "part.test"+path, want, "part.test/", "no_route")
}

func TestAPIHostOfAService(t *testing.T) {
	t.Parallel()
	cluster, shop := twoServices(t)
	shop.listHosts(&api.DomainRecord{Host: "api.test", API: true})
	proxy := startWith(t, cluster, func(c *Config) { c.Trail.TrustedProxies = forwarded.Networks{netip.MustParsePrefix("127.0.0.0/8")} })
	f := func(path, want string) {
		t.Helper()
		if got := visit(t, proxy, "api.test"+path, "X-Forwarded-Proto: https", "Authorization: Bearer "+tokens.Secret(make([]byte, 32))); got != want {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
	f("/v1/keys", "shop /v1/keys")
	f("/services/main/v1/keys", "main /v1/keys")
	f("/services/other/v1/keys", "service_unknown")
	f("/services/main/v1/nodes", "not_found")
	f("/services/main/services/shop/v1/keys", "not_found")
}

func TestTCPPortChoosesService(t *testing.T) {
	t.Parallel()
	cluster := newFakeCluster(1000)
	cluster.setRing(t, func(s *api.Settings) { s.State = api.StateManaged }, startTLSGreeter(t, "n1"))
	cluster.add("db", func(s *fakeService) { s.setRing(t, nil, startTLSGreeter(t, "db")) }, "db.example.com")
	proxy := startWith(t, cluster, byServerName)
	f := func(name, want string) {
		t.Helper()
		greeting := make([]byte, 2)
		n, _ := io.ReadFull(tls.Client(dialTCP(t, proxy, 1), &tls.Config{ServerName: name, InsecureSkipVerify: true}), greeting)
		if got := string(greeting[:n]); got != want {
			t.Errorf("%q: got %q, want %q", name, got, want)
		}
	}
	f("db.example.com", "db")
	f("other.example.com", "") // the first service has state
	f("", "")
}

func TestTrailersOfAllServices(t *testing.T) {
	t.Parallel()
	cluster, _ := twoServices(t)
	cluster.add("other", naming(t, "other", func(s *api.Settings) { s.Keys = []string{"header:X-Tenant"} }), "other.test")
	proxy := startWith(t, cluster)
	for trailer, want := range map[string]int{"X-Tenant": 400, "X-Sum": 200} {
		response, _ := ask(t, proxy, "POST / HTTP/1.1\r\nHost: other.test\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n"+trailer+": a\r\n\r\n")
		if response.StatusCode != want {
			t.Errorf("%s: got %s", trailer, response.Status)
		}
	}
}

func TestStickyCookieOfEachService(t *testing.T) {
	t.Parallel()
	sticky := func(s *api.Settings) { s.NoKey = api.NoKeySticky }
	cluster := newFakeCluster(1000)
	naming(t, "", sticky)(cluster.fakeService)
	cluster.add("shop", naming(t, "", sticky), "/shop")
	proxy := startWith(t, cluster)
	ofMain, mainKey := ask(t, proxy, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
	cookies := "Cookie: " + ofMain.Cookies()[0].Name + "=" + mainKey
	ofShop, shopKey := ask(t, proxy, "GET /shop HTTP/1.1\r\nHost: a\r\n"+cookies+"\r\n\r\n")
	if len(ofShop.Cookies()) != 1 || ofShop.Cookies()[0].Name != api.KeyCookie+"-shop" || shopKey == mainKey {
		t.Fatalf("the shop sets %v for the key %s", ofShop.Cookies(), shopKey)
	}
	cookies += "; " + ofShop.Cookies()[0].Name + "=" + shopKey
	if main, shop := visit(t, proxy, "a/", cookies), visit(t, proxy, "a/shop", cookies); main != mainKey || shop != shopKey {
		t.Errorf("the keys are %s and %s, want %s and %s", main, shop, mainKey, shopKey)
	}
}

// TestReturnTokenOfAnotherService: a node cannot give a page credentials for another service.
func TestReturnTokenOfAnotherService(t *testing.T) {
	t.Parallel()
	showCookie := serving(t, nil, func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.Header.Get("Cookie")) })
	cluster := newFakeCluster(1000)
	showCookie(cluster.fakeService)
	shop := cluster.add("shop", showCookie, "/shop")
	proxy := startWith(t, cluster)
	first := linktoken.Request{Method: "POST", Target: "/shop/up", Base: "http://a.test", Header: http.Header{"Cookie": {"user=ann"}}}
	for path, want := range map[string]string{"/shop/done": "user=ann", "/done": ""} {
		link := linktoken.AddReturn(string(shop.id), first, http.StatusSeeOther, path, time.Now())
		if got := visit(t, proxy, strings.TrimPrefix(link, "http://"), "Origin: null"); got != want {
			t.Errorf("%s has got the cookie %q, want %q", path, got, want)
		}
	}
}

// TestServicesAreNamed checks metrics, access log, spans and the admin port.
func TestServicesAreNamed(t *testing.T) {
	t.Parallel()
	cluster, shop := twoServices(t)
	path, logged := logToFile(t, accesslog.JSON)
	spans := startCollector(t)
	proxy := startWith(t, cluster, logged, spans.configure(1))
	expectVisits(t, proxy, "shop.test/", "shop")
	if line := waitForLines(t, path, 1)[0]; !strings.Contains(line, `"service":"shop"`) {
		t.Errorf("the access log has %s", line)
	}
	f := func(path, want string) {
		t.Helper()
		if _, body := get(t, proxy, path); !strings.Contains(body, want) {
			t.Errorf("%s lacks %s", path, want)
		}
	}
	f("/metrics", `stead_proxy_node_requests_total{code="2xx",node="n1",service="shop"} 1`)
	f("/metrics", `stead_proxy_node_requests_total{code="2xx",node="n1",service="main"} 0`)
	f("/metrics", "\nstead_proxy_connections ")
	f("/v1/ring", string(cluster.id))
	f("/services/main/v1/ring", string(cluster.id))
	f("/services/shop/v1/ring", string(shop.id))
	f("/services/shop/v1/route?key=a", `"n1"`)
	f("/services/other/v1/ring", "service_unknown")

	cluster.remove("shop")
	cluster.awaitProxy(t)
	if _, body := get(t, proxy, "/metrics"); strings.Contains(body, "service=") {
		t.Error("the only service has a label")
	}
	for _, span := range spans.all(t, proxy) {
		if got := strings.Join(attributes(span.Attributes), " "); !strings.Contains(got, "stead.service=shop") {
			t.Errorf("a span has %s", got)
		}
	}
}

// BenchmarkDispatch compares a request to the only service with one to the last of 50, which all have routes and listed hosts.
func BenchmarkDispatch(b *testing.B) {
	for _, services := range []int{1, 50} {
		b.Run(fmt.Sprint(services, " services"), func(b *testing.B) {
			get := hotPathCases()[0]
			get.added = services - 1
			path := get.open(b)
			b.ReportAllocs()
			for b.Loop() {
				path.send()
			}
		})
	}
}
