package h1

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/testkit/authority"
)

// TestTLS checks that TLS connections are reused, that one which the node closed while idle is detected before a request
// that may run only once is sent on it, and that a connection to one node is not used for another at the same address.
func TestTLS(t *testing.T) {
	issue := authority.New(t).Security
	listener, err := issue(transport.RoleNode, "n1").Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(w, r.Body)
	}))
	_ = server.Listener.Close()
	server.Listener = listener
	server.Start()
	defer server.Close()

	proxy := issue(transport.RoleProxy, "p1")
	nodes := newTransport(t, func(config *Config) {
		config.Dial = func(ctx context.Context, to upstream.Target) (net.Conn, error) {
			return proxy.Dial(ctx, to.Address, transport.Identity{Role: transport.RoleNode, Name: string(to.Node)})
		}
	})
	to := upstream.Target{Node: "n1", Address: listener.Addr().String()}
	f := func(request *upstream.Request, connects, reuses, discards uint64) {
		t.Helper()
		response, err := nodes.Send(to, request)
		if err != nil {
			t.Fatal(err)
		}
		for err == nil {
			_, err = response.Next()
		}
		response.Close()
		stats := &nodes.Stats
		if err != io.EOF || stats.Connects.Load() != connects || stats.Reuses.Load() != reuses || stats.Discards.Load() != discards {
			t.Errorf("%v; %d connects, %d reuses, %d discards", err, stats.Connects.Load(), stats.Reuses.Load(), stats.Discards.Load())
		}
	}
	f(get(), 1, 0, 0)
	f(post(strings.NewReader("hello"), 5), 1, 1, 0)
	server.CloseClientConnections()
	f(post(strings.NewReader("hello"), 5), 2, 1, 1)
	f(get(), 2, 2, 1)
	if _, err := nodes.Send(upstream.Target{Node: api.NodeID("n2"), Address: to.Address}, get()); err == nil {
		t.Error("a request for n2 went to n1 over an existing connection")
	}
}
