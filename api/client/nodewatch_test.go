package client

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
)

// hangingNode accepts connections and never responds. got has a value for each connection on which a request has arrived.
func hangingNode(t *testing.T) (address string, got <-chan struct{}) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	arrived := make(chan struct{}, 100)
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				if n, _ := conn.Read(make([]byte, 1)); n == 1 {
					arrived <- struct{}{}
				}
				_, _ = io.Copy(io.Discard, conn)
			}()
		}
	}()
	return listener.Addr().String(), arrived
}

// Requests do not wait for a node that hangs once its slots have another one. Only those that may run twice are sent again.
func TestTransportLeavesHungNode(t *testing.T) {
	n1, got := hangingNode(t)
	n2 := serve(t, echo("n2")).URL
	moved := make(chan struct{})
	next := twoNodes(t, api.NoKeyReject, n1, n2, func(table *ring.Table) {
		table.Version.Number, table.Nodes[0].Status = 2, ring.StatusDown
		for slot := range table.Owners {
			table.Owners[slot], table.Epochs[slot] = 1, 6
		}
	})
	direct := transportBy(t, member(full(twoNodes(t, api.NoKeyReject, n1, n2)), map[string]http.HandlerFunc{"1-1": func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-moved:
			full(next)(w, r)
		case <-r.Context().Done():
		}
	}}))
	done := make(chan struct{})
	go func() {
		defer close(done)
		expect(t, direct, "POST", "acme", "body", `504 {"type":"urn:stead:problem:owner_timeout"`)
	}()
	<-got
	go func() {
		<-got
		close(moved)
	}()
	expect(t, direct, "GET", "acme", "", "200 n2 GET")
	<-done
}

// A node that could not be reached costs only the first request time. Nothing of a stream is lost.
func TestTransportRemembersUnreachableNode(t *testing.T) {
	t.Parallel()
	proxy := serve(t, echo("proxy"))
	direct := transportOf(t, api.NoKeyReject, "127.0.0.1:1", "127.0.0.1:1", proxy.URL)
	var dials atomic.Int64
	dial := direct.nodes.h1.DialContext
	direct.nodes.h1.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		dials.Add(1)
		return dial(ctx, network, address)
	}
	for i := range 10 {
		request, err := http.NewRequestWithContext(t.Context(), "POST", "http://shop.example/a", io.MultiReader(strings.NewReader("str"), strings.NewReader("eam")))
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("X-Key", "acme")
		response, err := direct.RoundTrip(request)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(response.Body)
		_ = response.Body.Close()
		if !strings.HasSuffix(string(body), " stream") {
			t.Errorf("request %d: %d %s", i, response.StatusCode, body)
		}
		if n := dials.Swap(0); (n > 0) != (i == 0) {
			t.Errorf("request %d has tried to connect to the node %d times", i, n)
		}
	}
}

// A node asks for a long body once it accepts the request. So a stream can follow its slot.
func TestTransportKeepsLongBody(t *testing.T) {
	n1 := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(api.HeaderEpoch, "6")
		w.Header().Set(api.HeaderOwner, "n2")
		w.WriteHeader(http.StatusMisdirectedRequest)
	})
	long := strings.Repeat("x", 2*replayMax)
	expect(t, transportOf(t, api.NoKeyReject, n1.URL, serve(t, echo("n2")).URL), "POST", "acme", long, "200 n2 POST shop.example key=acme for=n2 "+long)
}

// Stead-Show says which node has responded. A problem in response to HEAD has no body.
func TestTransportShowsNode(t *testing.T) {
	direct := transportOf(t, api.NoKeyReject, serve(t, echo("n1")).URL, "127.0.0.1:1")
	for _, key := range []string{"acme", ""} {
		request, err := http.NewRequestWithContext(t.Context(), "HEAD", "http://shop.example/a", nil)
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set(api.HeaderShow, "node")
		if key != "" {
			request.Header.Set("X-Key", key)
		}
		response, err := direct.RoundTrip(request)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(response.Body)
		if err != nil || len(body) > 0 {
			t.Errorf("key %q: body %q, %v", key, body, err)
		}
		if node := response.Header.Get(api.HeaderNode); (node == "n1") != (key != "") {
			t.Errorf("key %q: %d from node %q", key, response.StatusCode, node)
		}
	}
}

func TestNodeConns(t *testing.T) {
	var conns nodeConns
	address, _ := hangingNode(t)
	via := &http.Transport{DialContext: new(net.Dialer).DialContext}
	conns.record(via)
	for range 10 * sweepMin {
		conn, err := via.DialContext(t.Context(), "tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		_ = conn.Close()
	}
	if count := len(conns.open[address]); count > sweepMin {
		t.Errorf("%d closed connections are recorded", count)
	}
	open, err := via.DialContext(t.Context(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	if list := conns.addresses(); len(list) != 1 {
		t.Errorf("there are connections to %v", list)
	}
	conns.block(address)
	if _, err := open.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
		t.Errorf("the connection is not closed: %v", err)
	}
	if _, err := via.DialContext(t.Context(), "tcp", address); !errors.Is(err, errBlocked) {
		t.Errorf("a new connection: %v", err)
	}
	conns.allow(map[string]bool{address: true})
	again, err := via.DialContext(t.Context(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	_ = again.Close()
}
