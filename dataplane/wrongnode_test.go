package dataplane

import (
	"io"
	"maps"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane/internal/forward"
)

// changingNode is a node whose address can be used by a node of another cluster. That refuses requests as the guard does.
type changingNode struct {
	others atomic.Int64 // how many of the next requests reach another node

	mu      sync.Mutex
	refused map[string]int // requests by the address of their connection
	request *http.Request  // the last one that was served
}

func (n *changingNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	n.mu.Lock()
	defer n.mu.Unlock()
	_ = http.NewResponseController(w).EnableFullDuplex()
	if n.others.Add(-1) < 0 {
		n.request = r
		_, _ = io.Copy(w, r.Body)
		return
	}
	if n.refused == nil {
		n.refused = make(map[string]int)
	}
	n.refused[r.RemoteAddr]++
	w.Header().Set("Connection", "close")
	w.Header().Set(api.HeaderNode, "n1")
	w.Header().Set(api.HeaderCluster, strings.Repeat("c2", 16))
	if streams, ok := w.(interface{ GoAway() }); ok {
		streams.GoAway()
	}
	w.WriteHeader(http.StatusMisdirectedRequest)
}

// seen returns the last request that was served, and the addresses of the connections whose requests were refused.
func (n *changingNode) seen() (served *http.Request, refused map[string]int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.request, maps.Clone(n.refused)
}

// start starts the node for a transport: "HTTP/1.1", "mux" or "h2c".
func (n *changingNode) start(t *testing.T, transport string) (address string) {
	switch transport {
	case "mux":
		return startMuxed(t, n.ServeHTTP)
	case "h2c":
		return startH2C(t, n.ServeHTTP)
	}
	server := httptest.NewServer(n)
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// TestWrongNode checks, for each transport, that every request names the node and the cluster that it is for. If another
// node refuses it, it is sent again: over a new connection, because the address may lead to the right node again, and where
// a newer ring says.
func TestWrongNode(t *testing.T) {
	t.Parallel()
	const put = "PUT /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 5\r\n\r\nhello"
	f := func(name, transport, request, want string) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			node, moved := new(changingNode), new(changingNode)
			view := ringOf(t, 1, 1, up("n1", node.start(t, transport)))
			proxy, fake := start(t, view, func(c *Config) {
				if transport == "mux" {
					auto(c)
				}
			})
			if transport == "mux" {
				awaitMux(t, proxy)
			}
			served(t, proxy, request, want)
			if got, _ := node.seen(); got.Header.Get(api.HeaderNode) != "n1" || got.Header.Get(api.HeaderCluster) != string(view.Table.Cluster) {
				t.Errorf("the request is for node %q of cluster %q", got.Header.Get(api.HeaderNode), got.Header.Get(api.HeaderCluster))
			}

			node.others.Store(3)
			served(t, proxy, request, want)
			last, refused := node.seen()
			for from, requests := range refused {
				if requests > 1 || from == last.RemoteAddr {
					t.Errorf("%d requests were refused on one connection; that of the last one was used again: %v", requests, from == last.RemoteAddr)
				}
			}
			if len(refused) != 3 || valueOf(proxy, "upstream_moved_total") != 0 {
				t.Errorf("%d requests were refused, %d count as misdirected", len(refused), valueOf(proxy, "upstream_moved_total"))
			}

			node.others.Store(math.MaxInt64)
			next := ringOf(t, 2, 1, up("n1", moved.start(t, transport)))
			time.AfterFunc(100*time.Millisecond, func() { fake.publish(next) })
			served(t, proxy, request, want)
			if last, _ := moved.seen(); last == nil {
				t.Error("the request was not sent to the new address")
			}
		})
	}
	f("HTTP/1.1", "HTTP/1.1", put, "hello")
	f("mux", "mux", put, "hello")
	f("h2c", "h2c", put, "hello")
	f("upgrade", "mux", "GET /kv/a HTTP/1.1\r\n"+upgradeFields+"\r\n", "")
}

// TestWrongNodeFailsFast checks that requests for a node whose address another node uses fail as if nothing listened there:
// after a while at once, with a problem that does not blame the client. The log says why.
func TestWrongNodeFailsFast(t *testing.T) {
	t.Parallel()
	node := new(changingNode)
	node.others.Store(math.MaxInt64)
	var log recordedLog
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.start(t, "mux"))), auto, log.set)
	var asking sync.WaitGroup
	for i := range 4 {
		asking.Go(func() {
			time.Sleep(time.Duration(i) * forward.DialTimeout / 10) // as in TestFailsFast
			refused(t, proxy, getA, 503, "owner_down")
		})
	}
	asking.Wait()
	metric(t, proxy, "stead_proxy_upstream_given_up_nodes 1")
	before := valueOf(proxy, "upstream_given_up_requests_total")
	for range 50 {
		refused(t, proxy, getA, 503, "owner_down")
	}
	if valueOf(proxy, "upstream_given_up_requests_total") == before {
		t.Error("no request was refused at once")
	}
	logged := 0
	for _, entry := range log.take() {
		if strings.HasPrefix(entry, "a node's address is used by a node of another cluster node=n1 address=127.0.0.1:") {
			logged++
		}
	}
	if logged != 1 {
		t.Errorf("%d entries say whose address it is", logged)
	}
	// A request whose body cannot be sent again fails, too.
	refused(t, proxy, "POST /kv/a HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n", 503, "owner_down")
}
