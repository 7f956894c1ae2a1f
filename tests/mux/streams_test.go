package mux_test

import (
	"context"
	"crypto/sha256"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/http/upstream"
	"github.com/stead-io/stead/internal/testkit/authority"
	"github.com/stead-io/stead/tests/wait"
)

const large = 10 << 20

// TestLargeBesideSmall checks that long bodies, even if they are not read, delay no short request on the same
// connection.
func TestLargeBesideSmall(t *testing.T) {
	stalled := make(chan struct{})
	n := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/down":
			_, _ = io.CopyN(w, zeros{}, large)
		case "/up":
			sum := sha256.New()
			_, _ = io.Copy(sum, r.Body)
			_, _ = w.Write(sum.Sum(nil))
		case "/unread":
			<-stalled
		default:
			_, _ = io.WriteString(w, "ok")
		}
	})
	transports := openMuxed(t, n)
	var others sync.WaitGroup
	others.Go(func() { // a client that does not read
		response, err := transports.mux.Send(n.target(), get("/down"))
		if err != nil {
			t.Error(err)
			return
		}
		<-stalled
		response.Close()
	})
	others.Go(func() { // a handler that does not read
		_, _, _ = fetch(transports.mux, n.target(), post(t, "/unread", zeros{}, 1<<30))
	})
	for range 2 {
		others.Go(func() {
			if _, body, err := fetch(transports.mux, n.target(), get("/down")); len(body) != large || err != nil {
				t.Errorf("%d bytes came down: %v", len(body), err)
			}
		})
		others.Go(func() {
			sum := sha256.New()
			source := io.TeeReader(io.LimitReader(zeros{}, large), sum)
			if _, body, err := fetch(transports.mux, n.target(), post(t, "/up", source, -1)); body != string(sum.Sum(nil)) || err != nil {
				t.Errorf("other bytes went up: %v", err)
			}
		})
	}
	var worst time.Duration
	for range 200 {
		began := time.Now()
		if _, body, err := fetch(transports.mux, n.target(), get("/small")); body != "ok" || err != nil {
			t.Errorf("got %q, %v", body, err)
		}
		worst = max(worst, time.Since(began))
	}
	close(stalled)
	others.Wait()
	t.Logf("the slowest short request took %v", worst)
	if repeats := transports.mux.Stats.Retries.Load(); repeats > 0 || transports.http.Stats.Connects.Load() > 1 {
		t.Errorf("%d requests were sent over HTTP/1.1", repeats)
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

// TestOverTLS checks that a handler sees the connection's client certificate, and that nothing is sent to another node
// at the address.
func TestOverTLS(t *testing.T) {
	issue := authority.New(t).Security
	listener, err := issue(transport.RoleNode, "n1").Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n := serveAt(t, listener, func(w http.ResponseWriter, r *http.Request) {
		caller, _ := transport.PeerIdentity(r.TLS)
		_, _ = io.WriteString(w, caller.String())
	})
	proxy := issue(transport.RoleProxy, "p1")
	transports := open(t, func(ctx context.Context, to upstream.Target) (net.Conn, error) {
		return proxy.Dial(ctx, to.Address, transport.Identity{Role: transport.RoleNode, Name: string(to.Node)})
	}, 1)
	transports.awaitMux(t, n.target())
	before := transports.mux.Stats.Requests.Load()
	if _, body, err := fetch(transports.mux, n.target(), get("/")); body != "proxy p1" || err != nil || transports.mux.Stats.Requests.Load() != before+1 {
		t.Errorf("got %q, %v", body, err)
	}
	if _, _, err := fetch(transports.mux, upstream.Target{Node: "n2", Address: n.address}, get("/")); err == nil {
		t.Error("n1 was taken for n2")
	}
}

// TestKilled checks that a killed node's requests fail visibly, and that the transport finds the node again after a
// restart.
func TestKilled(t *testing.T) {
	begun := make(chan struct{}, 16)
	handler := func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/stream":
			_, _ = io.WriteString(w, "half")
			_ = http.NewResponseController(w).Flush()
			begun <- struct{}{}
			<-r.Context().Done()
		case "/wait":
			begun <- struct{}{}
			<-r.Context().Done()
		default:
			_, _ = io.WriteString(w, "ok")
		}
	}
	n := serve(t, handler)
	transports := openMuxed(t, n)
	type outcome struct {
		body string
		err  error
	}
	outcomes := make(chan outcome, 2)
	for _, request := range []*upstream.Request{get("/stream"), post(t, "/wait", strings.NewReader("x"), 1)} {
		go func() {
			_, body, err := fetch(transports.mux, n.target(), request)
			outcomes <- outcome{body, err}
		}()
	}
	await(t, begun)
	await(t, begun)
	_ = n.Close()
	for range 2 {
		if got := <-outcomes; got.err == nil || stageOf(got.err) == upstream.NotConnected {
			t.Errorf("got %q, %v", got.body, got.err)
		}
	}
	if _, _, err := fetch(transports.mux, n.target(), get("/")); stageOf(err) != upstream.NotConnected {
		t.Errorf("a stopped node: %v", err)
	}
	var listener net.Listener
	wait.NoError(t, func() (err error) { // a connection of another test may have got the port
		listener, err = net.Listen("tcp", n.address)
		return err
	})
	serveAt(t, listener, handler)
	before := transports.mux.Stats.Connects.Load()
	wait.For(t, "a connection to the restarted node", func() bool {
		if _, body, err := fetch(transports.mux, n.target(), get("/")); body != "ok" || err != nil {
			t.Errorf("after the restart: %q, %v", body, err)
		}
		return transports.mux.Stats.Connects.Load() != before
	})
}

// TestClosed checks that closing the transport ends all requests, and that no new one starts.
func TestClosed(t *testing.T) {
	arrived := make(chan struct{})
	n := serve(t, func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/wait" {
			close(arrived)
			<-r.Context().Done()
		}
	})
	transports := openMuxed(t, n)
	failed := make(chan error, 1)
	go func() {
		_, _, err := fetch(transports.mux, n.target(), post(t, "/wait", strings.NewReader("x"), 1))
		failed <- err
	}()
	await(t, arrived)
	transports.mux.Close()
	transports.http.Close()
	if err := <-failed; stageOf(err) != upstream.NoResponse {
		t.Errorf("the running request: %v", err)
	}
	if _, _, err := fetch(transports.mux, n.target(), get("/")); stageOf(err) != upstream.NotConnected {
		t.Errorf("the next request: %v", err)
	}
}

// TestUpgradeIsForProxies checks that clients cannot get an upgrade to stead-mux through a proxy.
func TestUpgradeIsForProxies(t *testing.T) {
	n := serve(t, func(w http.ResponseWriter, r *http.Request) { w.WriteHeader(http.StatusTeapot) })
	f := func(fields string, want int) {
		t.Helper()
		conn, err := net.Dial("tcp", n.address)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = conn.Close() }()
		_ = conn.SetDeadline(time.Now().Add(wait.Limit))
		_, _ = io.WriteString(conn, "GET /.stead/mux HTTP/1.1\r\nHost: h\r\n"+fields+"\r\n")
		response := make([]byte, len("HTTP/1.1 101"))
		if _, err := io.ReadFull(conn, response); err != nil || string(response[9:]) != strconv.Itoa(want) {
			t.Errorf("%q: %q, %v", fields, response, err)
		}
	}
	const asks = "Connection: x, upgrade\r\nUpgrade: stead-mux/1\r\n"
	f(asks+"Stead-Mux: 1\r\n", 101)
	f(asks, 418)
	f(asks+"Stead-Mux: 1\r\nStead-Key: k\r\n", 418)
	f("Connection: upgrade\r\nUpgrade: stead-mux/2\r\nStead-Mux: 2\r\n", 418)
	f("Upgrade: stead-mux/1\r\nStead-Mux: 1\r\n", 418)
	f(asks+"Stead-Mux: 1\r\nContent-Length: 1\r\n\r\nx", 418)
}
