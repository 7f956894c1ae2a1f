package dataplane

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/http/muxserver"
	"github.com/stead-io/stead/tests/wait"
)

// startMuxed starts a node that speaks stead-mux.
func startMuxed(t testing.TB, handler http.HandlerFunc) string {
	t.Helper()
	streams := muxserver.NewServer(handler, discard)
	server := httptest.NewServer(streams)
	t.Cleanup(func() {
		streams.Close()
		server.Close()
	})
	return server.Listener.Addr().String()
}

// auto makes a proxy use stead-mux, with one connection per node.
func auto(c *Config) { c.Mux, c.MuxConnections = MuxAuto, 1 }

// awaitMux sends requests until one was sent over stead-mux.
func awaitMux(t testing.TB, proxy *Proxy) {
	t.Helper()
	wait.For(t, "a request over stead-mux", func() bool {
		ask(t, proxy, getA)
		return proxy.first.transports.Mux.Stats.Requests.Load() > 0
	})
}

// TestMuxBytes checks the exact bytes of responses that the proxy receives over stead-mux.
func TestMuxBytes(t *testing.T) {
	t.Parallel()
	address := startMuxed(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header()["Date"] = nil
		w.Header().Set("Content-Type", "text/x")
		w.Header().Set("Stead-Anything", "1")
		body, _ := io.ReadAll(r.Body)
		_, _ = io.WriteString(w, r.Header.Get(api.HeaderKey)+" "+string(body))
		if r.URL.RawQuery == "flush" {
			_ = http.NewResponseController(w).Flush()
		}
	})
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", address)), auto)
	awaitMux(t, proxy)
	f := func(request, want string, wantClosed bool) {
		t.Helper()
		before := proxy.first.transports.Mux.Stats.Requests.Load()
		got, closed := talkFor(t, proxy, request, want)
		if got != want || closed != wantClosed {
			t.Errorf("%q: got\n%q, closed %v, want\n%q", request, got, closed, want)
		}
		if proxy.first.transports.Mux.Stats.Requests.Load() == before {
			t.Error("the request was not sent over stead-mux")
		}
	}
	f("GET /kv/a HTTP/1.1\r\nHost: h\r\n\r\n", "HTTP/1.1 200 OK\r\nContent-Type: text/x\r\nContent-Length: 2\r\n\r\na ", false)
	f("HEAD /kv/a HTTP/1.1\r\nHost: h\r\n\r\n", "HTTP/1.1 200 OK\r\nContent-Type: text/x\r\nContent-Length: 2\r\n\r\n", false)
	f("PUT /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 5\r\n\r\nhello", "HTTP/1.1 200 OK\r\nContent-Type: text/x\r\nContent-Length: 7\r\n\r\na hello", false)
	f("PUT /kv/a HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n0\r\n\r\n", "HTTP/1.1 200 OK\r\nContent-Type: text/x\r\nContent-Length: 7\r\n\r\na hello", false)
	f("GET /kv/a?flush HTTP/1.1\r\nHost: h\r\n\r\n", "HTTP/1.1 200 OK\r\nContent-Type: text/x\r\nTransfer-Encoding: chunked\r\n\r\n2\r\na \r\n0\r\n\r\n", false)
	f("GET /kv/a?flush HTTP/1.0\r\n\r\n", "HTTP/1.1 200 OK\r\nContent-Type: text/x\r\nConnection: close\r\n\r\na ", true)
	f("GET /kv/a HTTP/1.1\r\nHost: h\r\n\r\nGET /kv/b HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n",
		"HTTP/1.1 200 OK\r\nContent-Type: text/x\r\nContent-Length: 2\r\n\r\na HTTP/1.1 200 OK\r\nContent-Type: text/x\r\nContent-Length: 2\r\nConnection: close\r\n\r\nb ", true)
}

// TestMuxMisdirected checks that, after a 421, a request is sent again with its body.
func TestMuxMisdirected(t *testing.T) {
	t.Parallel()
	var count atomic.Int32
	old := startMuxed(t, func(w http.ResponseWriter, _ *http.Request) {
		count.Add(1)
		w.Header().Set(api.HeaderEpoch, "9")
		w.Header().Set(api.HeaderOwner, "n2")
		w.WriteHeader(http.StatusMisdirectedRequest)
	})
	now := startMuxed(t, func(w http.ResponseWriter, r *http.Request) { _, _ = io.Copy(w, r.Body) })
	view := viewOf(t, 1, func(table *ring.Table) {
		table.Nodes = []ring.Node{up("n1", old), up("n2", now)}
		for slot := range table.Epochs {
			table.Epochs[slot], table.Owners[slot] = 1, 0
		}
	}, func(*api.Settings) {})
	proxy, _ := start(t, view, auto)
	for range 20 {
		if response, body := ask(t, proxy, "PUT /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 5\r\n\r\nhello"); response.StatusCode != 200 || body != "hello" {
			t.Fatalf("%s %q", response.Status, body)
		}
	}
	if count.Load() != 20 || valueOf(proxy, "upstream_moved_total") != 20 || proxy.first.transports.Mux.Stats.Requests.Load() == 0 {
		t.Errorf("the first node received %d requests, %d were misdirected, %d sent over stead-mux",
			count.Load(), valueOf(proxy, "upstream_moved_total"), proxy.first.transports.Mux.Stats.Requests.Load())
	}
}

// TestMuxDeclined checks that a node that does not speak stead-mux gets its requests over HTTP/1.1, and that MuxOff
// offers no upgrade.
func TestMuxDeclined(t *testing.T) {
	t.Parallel()
	node := startNode(t, resp(okResponse))
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())), auto)
	wait.For(t, "the node to decline the upgrade", func() bool {
		served(t, proxy, getA, "ok")
		return proxy.first.transports.Mux.Stats.Declines.Load() == 1
	})
	served(t, proxy, getA, "ok")
	offers := 0
	for len(node.requests) > 0 {
		if strings.Contains(node.next(t).raw, "Upgrade: stead-mux/1") {
			offers++
		}
	}
	if offers != 1 {
		t.Errorf("%d offers", offers)
	}
	plain, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())), func(c *Config) { c.Mux = MuxOff })
	served(t, plain, getA, "ok")
	if request := node.next(t); strings.Contains(request.raw, "stead-mux") || len(node.requests) > 0 {
		t.Errorf("the node received %q, and %d more", request.raw, len(node.requests))
	}
}

// TestMuxNodeFails checks that a request gets a 502 with Retry-After if its node stops.
func TestMuxNodeFails(t *testing.T) {
	t.Parallel()
	arrived := make(chan struct{})
	streams := muxserver.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			close(arrived)
			<-r.Context().Done()
		}
	}), discard)
	server := httptest.NewServer(streams)
	defer server.Close()
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", server.Listener.Addr().String())), auto)
	awaitMux(t, proxy)
	go func() {
		select {
		case <-arrived:
		case <-time.After(wait.Limit):
		}
		streams.Close()
	}()
	response, _ := ask(t, proxy, "PUT /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 1\r\n\r\nx")
	if response.StatusCode != 502 || response.Header.Get("Retry-After") == "" {
		t.Errorf("%s, Retry-After %q", response.Status, response.Header.Get("Retry-After"))
	}
}

// TestMuxNodeMetrics checks that connections and requests of stead-mux count for their node.
func TestMuxNodeMetrics(t *testing.T) {
	t.Parallel()
	address := startMuxed(t, func(http.ResponseWriter, *http.Request) {})
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", address)), auto)
	awaitMux(t, proxy)
	ask(t, proxy, getA)
	counts, muxed, plain := proxy.first.nodes.Of("n1"), &proxy.first.transports.Mux.Stats, &proxy.first.transports.H1.Stats
	if got, want := counts.Transport.Connects.Load(), muxed.Connects.Load()+plain.Connects.Load(); got != want || muxed.Connects.Load() != 1 {
		t.Errorf("%d connections count for the node, of %d", got, want)
	}
	if got, want := counts.Transport.Reuses.Load(), muxed.Requests.Load()+plain.Reuses.Load(); got != want || muxed.Requests.Load() < 2 {
		t.Errorf("%d requests on such connections count for the node, of %d", got, want)
	}
}

// TestMuxInterfaces checks that a handler can flush over stead-mux, is notified when its client disconnects, and sees that
// it cannot hijack the connection.
func TestMuxInterfaces(t *testing.T) {
	t.Parallel()
	events := make(chan string, 8)
	address := startMuxed(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/kv/wait" {
			return
		}
		w.(http.Flusher).Flush()
		_, canHijack := w.(http.Hijacker)
		events <- fmt.Sprint("hijack: ", canHijack)
		events <- fmt.Sprint("gone: ", <-w.(interface{ CloseNotify() <-chan bool }).CloseNotify())
	})
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", address)), auto)
	awaitMux(t, proxy)
	conn := dial(t, proxy)
	send(t, conn, "GET /kv/wait HTTP/1.1\r\nHost: h\r\n\r\n")
	if _, err := conn.Read(make([]byte, 1)); err != nil {
		t.Error(err)
	}
	await(t, "the handler's interfaces", events, "hijack: false")
	_ = conn.Close()
	await(t, "the notification", events, "gone: true")
}
