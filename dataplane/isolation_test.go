package dataplane

import (
	"bufio"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/dataplane/internal/nodehealth"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/testkit/authority"
	"github.com/stead-io/stead/tests/wait"
)

// TestRefusedRingOfOneService: the other services go on, both when the proxy runs and when it starts.
func TestRefusedRingOfOneService(t *testing.T) {
	t.Parallel()
	cluster, _ := twoServices(t)
	expectRules := func(c *Config) { c.KeyRules = testRules }
	otherRules := func(s *api.Settings) { s.Keys = []string{"header:X-Other"} }
	cluster.add("other", naming(t, "other", otherRules), "other.test")
	running := startWith(t, cluster, expectRules)
	naming(t, "main", otherRules)(cluster.fakeService)
	cluster.awaitBeat(t, func(beat api.ProxyBeat) bool { return beat.Nack != "" })
	proxies := []*Proxy{running, startWith(t, cluster, expectRules)}
	for _, proxy := range proxies {
		expectVisits(t, proxy, "a.test/", "no_ring", "shop.test/", "shop", "other.test/", "other")
		if proxy.Ready() != nil || proxy.Err() != nil {
			t.Errorf("the proxy says %v and %v", proxy.Ready(), proxy.Err())
		}
	}
	naming(t, "main", nil)(cluster.fakeService)
	for _, proxy := range proxies {
		wait.For(t, "the next ring", func() bool { return visit(t, proxy, "a.test/") == "main" })
	}
}

// TestMoveInOneService: a slot that moves ends only the event streams of its own service.
func TestMoveInOneService(t *testing.T) {
	t.Parallel()
	events := make(chan string)
	stream := serving(t, nil, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", api.TypeEvents)
		_ = http.NewResponseController(w).Flush()
		var own <-chan string
		if r.Host == "shop.test" {
			own = events
		}
		select {
		case event := <-own:
			_, _ = io.WriteString(w, event)
		case <-r.Context().Done():
		}
	})
	cluster := newFakeCluster(1000)
	stream(cluster.fakeService)
	cluster.add("shop", stream, "shop.test")
	proxy := startWith(t, cluster, patient)
	listen := func(host string) io.Reader {
		conn := dial(t, proxy)
		send(t, conn, "GET /kv/a HTTP/1.1\r\nHost: "+host+"\r\n\r\n")
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatal(err)
		}
		return response.Body
	}
	ofMain, ofShop := listen("a.test"), listen("shop.test")
	waiters := 0
	proxy.first.handler.EachWaiter(func(nodehealth.Waiter) { waiters++ })
	if waiters != 1 {
		t.Errorf("the search for silent nodes would judge %d requests", waiters)
	}
	cluster.setRing(t, nil, up("n2", "127.0.0.1:1"))
	if _, err := io.ReadAll(ofMain); err != nil {
		t.Fatal(err)
	}
	select {
	case events <- "news":
	case <-time.After(wait.Limit):
	}
	if got, err := io.ReadAll(ofShop); string(got) != "news" {
		t.Errorf("the other stream has %q, %v", got, err)
	}
}

// TestHangingServiceLeavesConnections: it gets four fifths of them.
func TestHangingServiceLeavesConnections(t *testing.T) {
	t.Parallel()
	const connections = 20
	arrived, release := make(chan struct{}, connections), make(chan struct{})
	defer close(release)
	cluster, _ := twoServices(t)
	cluster.add("hanging", serving(t, nil, func(http.ResponseWriter, *http.Request) {
		arrived <- struct{}{}
		<-release
	}), "hanging.test")
	proxy := startWith(t, cluster, patient, func(c *Config) { c.Connections = connections })
	const request = "GET / HTTP/1.1\r\nHost: hanging.test\r\n\r\n"
	for range connections * 4 / 5 {
		send(t, dial(t, proxy), request)
		select {
		case <-arrived:
		case <-time.After(wait.Limit):
			t.Fatal("a request was refused while many connections were free")
		}
	}
	response, body := ask(t, proxy, request)
	if response.StatusCode != 503 || !strings.Contains(body, "overloaded") || response.Header.Get("Retry-After") == "" || !response.Close {
		t.Errorf("got %s %v %s", response.Status, response.Header, body)
	}
	expectVisits(t, proxy, "shop.test/", "shop", "a.test/", "main")
}

// TestSharesOfBuffers: only the only service may take all memory for bodies and streams.
func TestSharesOfBuffers(t *testing.T) {
	t.Parallel()
	cluster, _ := twoServices(t)
	proxy := startWith(t, cluster)
	f := func(fifths int64) {
		t.Helper()
		for _, whole := range []*upstream.Budget{proxy.dispatcher.BodyBudget(), proxy.dispatcher.StreamBudget()} {
			if got := whole.Share().Left(); got != whole.Left()*fifths/5 {
				t.Errorf("a service may take %d of %d bytes, want %d fifths", got, whole.Left(), fifths)
			}
		}
	}
	f(4)
	cluster.remove("shop")
	cluster.awaitProxy(t)
	f(5)
}

// TestPurgeStaysInItsService also shows that each service asks the leader about its own caches.
func TestPurgeStaysInItsService(t *testing.T) {
	t.Parallel()
	var mainPurges, pagesPurges atomic.Int32
	cache := func(purges *atomic.Int32) func(*fakeService) {
		return serving(t, func(s *api.Settings) { s.Cache = true }, func(_ http.ResponseWriter, r *http.Request) {
			if r.Method == "PURGE" {
				purges.Add(1)
			}
		})
	}
	cluster := newFakeCluster(1000)
	cluster.passCaches = func(api.PassedCaches) (api.PassedCachesResponse, error) {
		return api.PassedCachesResponse{}, errNoMember
	}
	cache(&mainPurges)(cluster.fakeService)
	cluster.add("pages", cache(&pagesPurges), "pages.test")
	response, body := ask(t, startWith(t, cluster), "PURGE /kv/a HTTP/1.1\r\nHost: pages.test\r\n\r\n")
	if response.StatusCode != 200 || mainPurges.Load() != 0 || pagesPurges.Load() != 1 {
		t.Errorf("got %s after %d and %d purges", body, mainPurges.Load(), pagesPurges.Load())
	}
}

// TestNodeCertificateHoldsForOneService: all services list the same node, whose certificate is of the shop.
func TestNodeCertificateHoldsForOneService(t *testing.T) {
	t.Parallel()
	ca := authority.New(t)
	listener, err := ca.Security(transport.RoleNode, "shop/n1").Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	node := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.NotFoundHandler(), ErrorLog: slog.NewLogLogger(slog.DiscardHandler, 0)}}
	node.Start()
	t.Cleanup(node.Close)
	list := func(s *fakeService) { s.setRing(t, nil, up("n1", listener.Addr().String())) }
	cluster := newFakeCluster(1000)
	list(cluster.fakeService)
	cluster.add("shop", list, "shop.test")
	cluster.add("other", list, "other.test")
	proxy := startWith(t, cluster, func(c *Config) { c.Security = ca.Security(transport.RoleProxy, "p1") })
	expectVisits(t, proxy, "shop.test/", "404 page not found\n", "other.test/", "owner_down", "a.test/", "owner_down")
}
