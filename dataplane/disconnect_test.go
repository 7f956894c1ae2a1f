package dataplane

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/tests/wait"
)

// watchedAfter is how long a request takes at least before the proxy notices that its client has closed its side.
const watchedAfter = 100 * time.Millisecond

// startSlowNode starts a node whose handler waits until the request is cancelled. It sends the request's path to begun
// and ended. Below /kv/stream it begins a response first; below /kv/ok it responds after a while.
func startSlowNode(t *testing.T) (node *httptest.Server, begun, ended chan string) {
	t.Helper()
	begun, ended = make(chan string, 8), make(chan string, 8)
	node = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		begun <- r.URL.Path
		switch {
		case strings.HasPrefix(r.URL.Path, "/kv/stream"):
			_, _ = io.WriteString(w, "half")
			_ = http.NewResponseController(w).Flush()
		case strings.HasPrefix(r.URL.Path, "/kv/ok"):
			select {
			case <-time.After(400 * time.Millisecond):
			case <-r.Context().Done():
				ended <- r.URL.Path
			}
			return
		}
		<-r.Context().Done()
		ended <- r.URL.Path
	}))
	t.Cleanup(node.Close)
	return node, begun, ended
}

func await(t *testing.T, what string, events <-chan string, want string) {
	t.Helper()
	select {
	case got := <-events:
		if got != want {
			t.Errorf("%s: got %s, want %s", what, got, want)
		}
	case <-time.After(wait.Limit):
		t.Fatalf("timed out: %s of %s", what, want)
	}
}

// TestClientDisconnects checks that a request is cancelled at its node when the client disconnects, even if there is
// unread data.
func TestClientDisconnects(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("disconnected clients are detected only on Linux")
	}
	node, begun, ended := startSlowNode(t)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.Listener.Addr().String())))
	f := func(name, path, data string, leave func(net.Conn)) {
		t.Run(name, func(t *testing.T) {
			conn := dial(t, proxy)
			_, _ = io.WriteString(conn, data)
			await(t, "the beginning", begun, path)
			leave(conn)
			await(t, "the end", ended, path)
		})
	}
	request := func(path string) string { return "GET " + path + " HTTP/1.1\r\nHost: h\r\n\r\n" }
	closed := func(conn net.Conn) { _ = conn.Close() }
	f("before the response", "/kv/a", request("/kv/a"), closed)
	f("by a reset", "/kv/b", request("/kv/b"), func(conn net.Conn) {
		_ = conn.(*net.TCPConn).SetLinger(0)
		_ = conn.Close()
	})
	f("with another request sent", "/kv/c", request("/kv/c")+request("/kv/never"), closed)
	f("after a body", "/kv/d", "PUT /kv/d HTTP/1.1\r\nHost: h\r\nContent-Length: 5\r\n\r\nhello", closed)
	f("after a long body", "/kv/e", "PUT /kv/e HTTP/1.1\r\nHost: h\r\nContent-Length: 200000\r\n\r\n"+strings.Repeat("x", 200000), closed)
	f("during the response", "/kv/stream", request("/kv/stream"), func(conn net.Conn) {
		got := make([]byte, 4<<10)
		if _, err := conn.Read(got); err != nil {
			t.Error(err)
		}
		closed(conn)
	})
	f("by closing its sending side", "/kv/f", request("/kv/f"), func(conn net.Conn) {
		_ = conn.(*net.TCPConn).CloseWrite()
		if got, closed := listen(t, conn); !strings.HasPrefix(got, "HTTP/1.1 400") || !strings.Contains(got, `"code":"client_gone"`) || !closed {
			t.Errorf("the client got %q, closed %v", got, closed)
		}
	})
	if _, metrics := get(t, proxy, "/metrics"); !strings.Contains(metrics, `problem="client_gone"} `) {
		t.Error("the metrics do not count these requests")
	}
	select {
	case path := <-begun:
		t.Errorf("the node received %s", path)
	default:
	}
}

// TestClientStaysConnected checks that a client can send more requests while it waits for a response, and that one that
// closes its sending side still gets its response if that comes soon.
func TestClientStaysConnected(t *testing.T) {
	t.Parallel()
	node, begun, ended := startSlowNode(t)
	quick := startNode(t, resp(okResponse))
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.Listener.Addr().String())))
	conn := dial(t, proxy)
	_, _ = io.WriteString(conn, "GET /kv/ok1 HTTP/1.1\r\nHost: h\r\n\r\n")
	await(t, "the beginning", begun, "/kv/ok1")
	time.Sleep(250 * time.Millisecond) // now the connection is watched
	for _, data := range []string{"GET /kv/ok2 HT", "TP/1.1\r\nHost: h\r\n\r\n", "GET /kv/ok3 HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n"} {
		_, _ = io.WriteString(conn, data)
	}
	reader := bufio.NewReader(conn)
	for range 3 {
		if response, _ := readResponse(t, reader); response.StatusCode != 200 {
			t.Errorf("got %s", response.Status)
		}
	}
	if len(ended) > 0 {
		t.Errorf("%s was cancelled", <-ended)
	}

	direct, _ := start(t, ringOf(t, 1, 1, up("n1", quick.address())))
	unlessLate(t, watchedAfter, func() error {
		half := dial(t, direct)
		_, _ = io.WriteString(half, getA)
		_ = half.(*net.TCPConn).CloseWrite()
		if got, err := io.ReadAll(half); string(got) != okResponse || err != nil {
			return fmt.Errorf("a client that closed its side got %q, %v", got, err)
		}
		return nil
	})
}

// TestClientDisconnectsDuringRetry checks that a request is not sent again if its client has disconnected.
func TestClientDisconnectsDuringRetry(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("disconnected clients are detected only on Linux")
	}
	node := startNode(t, resp(notOwner(1, "n1"))) // the proxy waits for a newer ring
	proxy, fake := start(t, ringOf(t, 1, 1, up("n1", node.address())))
	other := startNode(t, resp(okResponse))
	conn := dial(t, proxy)
	_, _ = io.WriteString(conn, getA)
	node.next(t)
	_ = conn.Close()
	wait.For(t, "the end of the request", func() bool { return valueOf(proxy, "requests_in_flight") == 0 })
	fake.publish(ringOf(t, 2, 2, ring.Node{ID: "n2", Address: other.address(), Status: ring.StatusUp}))
	other.none(t)
}
