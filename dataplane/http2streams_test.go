package dataplane

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// head returns the header fields of a GET request: names and values in turn.
func head(path string) []string {
	return []string{":method", "GET", ":scheme", "https", ":authority", "h", ":path", path}
}

// TestHTTP2NoWindow checks that even a short response is reset if the client opens no window for it.
func TestHTTP2NoWindow(t *testing.T) {
	t.Parallel()
	node, cert := startNode(t, resp(okResponse)), newServerCert(t)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())), cert.security(t), func(c *Config) { c.StreamTimeout = expiring })
	c := newFramed(t, cert, proxy)
	if err := c.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: 0}); err != nil {
		t.Fatal(err)
	}
	c.ask(1, head("/kv/a")...)
	if got := c.response(1); got != "200" {
		t.Fatalf("got %s", got)
	}
	if got := c.response(1); got != "INTERNAL_ERROR" {
		t.Errorf("the response ended with %s", got)
	}
}

// TestHTTP2InterimsOfResetStreams checks, with the race detector, that a client can reset a stream while its interim
// responses are sent.
func TestHTTP2InterimsOfResetStreams(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	hints := "HTTP/1.1 103 Early Hints\r\n" + strings.Repeat("Link: <"+strings.Repeat("x", 100)+">\r\n", 100) + "\r\n"
	node, cert := startNode(t, resp(strings.Repeat(hints, 8)+okResponse)), newServerCert(t)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())), cert.security(t), patient)
	c := newFramed(t, cert, proxy)
	if err := c.WriteWindowUpdate(0, 1<<30); err != nil {
		t.Fatal(err)
	}
	for id := uint32(1); id < 400; id += 2 {
		c.ask(id, head("/kv/a")...)
		if got := c.response(id); got != "103" {
			t.Fatalf("got %s", got)
		}
		if err := c.WriteRSTStream(id, http2.ErrCodeCancel); err != nil {
			t.Fatal(err)
		}
		node.next(t)
	}
}

// TestHTTP2SilentClient checks that StreamTimeout does not end a request whose client sends nothing while the node
// still responds.
func TestHTTP2SilentClient(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const words = 12 // in more than StreamTimeout
	address := startH2C(t, func(w http.ResponseWriter, r *http.Request) {
		for range words {
			_, _ = io.WriteString(w, "word ")
			_ = http.NewResponseController(w).Flush()
			time.Sleep(400 * time.Millisecond)
		}
	})
	cert := newServerCert(t)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", address)), cert.security(t), func(c *Config) { c.StreamTimeout = 3 * time.Second })
	silent, feed := io.Pipe()
	defer feed.Close()
	got, body := do(t, cert.client(t), request(t, proxy, "POST", "/kv/a", silent))
	if got.StatusCode != 200 || body != strings.Repeat("word ", words) {
		t.Errorf("got %v %q", got.Status, body)
	}
}

// TestHTTP2SlowStream checks that a client may send slowly after the response has begun, as in a bidirectional gRPC call.
func TestHTTP2SlowStream(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const words = 12
	address := startH2C(t, func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusOK)
		_ = http.NewResponseController(w).Flush()
		_, _ = io.Copy(w, r.Body)
	})
	cert := newServerCert(t)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", address)), cert.security(t), func(c *Config) {
		c.StreamTimeout, c.RateMin = 3*time.Second, 1<<20 // applies after six seconds
	})
	source, feed := io.Pipe()
	go func() {
		defer feed.Close()
		for range words {
			_, _ = io.WriteString(feed, "word ")
			time.Sleep(600 * time.Millisecond)
		}
	}()
	got, body := do(t, cert.client(t), request(t, proxy, "POST", "/kv/a", source))
	if got.StatusCode != 200 || body != strings.Repeat("word ", words) {
		t.Errorf("got %d %q", got.StatusCode, body)
	}
}

// TestHTTP2RequestsOutliveTheirConnection checks that a closed connection counts until its last request has ended.
func TestHTTP2RequestsOutliveTheirConnection(t *testing.T) {
	t.Parallel()
	refuses, _ := closedPort(t)
	cert := newServerCert(t)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", refuses)), cert.security(t))
	c := newFramed(t, cert, proxy)
	c.ask(1, head("/kv/a")...)
	wait.For(t, "the request to begin", func() bool { return valueOf(proxy, "requests_in_flight") == 1 })
	_ = c.conn.Close()
	wait.For(t, "the end of the connection", func() bool { return proxy.server.Clients() == 0 })
	if valueOf(proxy, "requests_in_flight") > 0 {
		t.Error("the connection does not count, but its request has not ended")
	}
}

// TestHTTP2DrainDuringResponse checks that a client that still reads its response when the proxy stops receives all of it.
func TestHTTP2DrainDuringResponse(t *testing.T) {
	t.Parallel()
	const length = 512 << 10
	node, cert := startNode(t, resp(fmt.Sprintf("HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s", length, strings.Repeat("x", length)))), newServerCert(t)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())), cert.security(t))
	c := newFramed(t, cert, proxy)
	if err := c.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: 1 << 30}); err != nil {
		t.Fatal(err)
	}
	if err := c.WriteWindowUpdate(0, 1<<30); err != nil {
		t.Fatal(err)
	}
	c.ask(1, head("/kv/a")...)
	node.next(t)
	wait.For(t, "the end of the request", func() bool { return valueOf(proxy, "requests_in_flight") == 0 })
	closed := make(chan error, 1)
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), wait.Limit)
		defer cancel()
		closed <- proxy.Close(ctx)
	}()
	got := 0
	for begun := time.Now(); got < length; {
		frame, err := c.ReadFrame()
		if err != nil {
			t.Fatalf("received %d bytes, then %v", got, err)
		}
		if data, is := frame.(*http2.DataFrame); is {
			got += len(data.Data())
			_ = c.WriteWindowUpdate(0, uint32(max(1, len(data.Data()))))
			if time.Since(begun) < 600*time.Millisecond {
				time.Sleep(100 * time.Millisecond)
			}
		}
	}
	if err := <-closed; err != nil { // the client's connection is still open
		t.Error(err)
	}
}
