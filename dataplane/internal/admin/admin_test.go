package admin

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/routing"
	"github.com/stead-io/stead/internal/testkit/authority"
	"github.com/stead-io/stead/tests/wait"
)

// TestMain ignores two goroutines of fasthttp: one ends a server's idle workers and notices within 10 s that the server has
// stopped; the other keeps the time for Date headers until the process ends.
func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.(*workerPool).Start.func2"),
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.updateServerDate.func1"))
}

// serve starts an admin port of a proxy without a ring. GET /metrics returns size bytes.
func serve(t *testing.T, listener net.Listener, size int, edit func(*Config)) *Server {
	t.Helper()
	config := Config{
		Ring: func(string) (*routing.Ring, *api.Problem) {
			return nil, api.NewProblem(api.CodeNoRing, "this proxy has no ring yet")
		},
		Ready: func() *api.Problem { return api.NewProblem(api.CodeNoRing, "there is no ring yet") }, Settings: func() any { return []string{"a"} },
		Metrics:        http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, strings.Repeat("m", size)) }),
		RequestTimeout: time.Hour, ResponseTimeout: time.Hour, IdleTimeout: time.Hour, Logger: slog.New(slog.DiscardHandler),
	}
	edit(&config)
	server := Serve(listener, config)
	t.Cleanup(func() {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		server.Close(ctx)
	})
	return server
}

func listen(t *testing.T) net.Listener {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return listener
}

// client is a connection to an admin port.
type client struct {
	net.Conn
	t      *testing.T
	reader *bufio.Reader
}

func dial(t *testing.T, listener net.Listener) client {
	t.Helper()
	conn, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(wait.Limit))
	return client{conn, t, bufio.NewReader(conn)}
}

func (c client) send(text string) {
	c.t.Helper()
	if _, err := io.WriteString(c, text); err != nil {
		c.t.Fatal(err)
	}
}

// receive reads the response to a request with a method.
func (c client) receive(method string) (response *http.Response, body string) {
	c.t.Helper()
	response, err := http.ReadResponse(c.reader, &http.Request{Method: method})
	if err != nil {
		c.t.Fatal(err)
	}
	data, err := io.ReadAll(response.Body)
	if err != nil {
		c.t.Fatal(err)
	}
	return response, string(data)
}

// expectClosed waits for the server to close the connection without another response.
func (c client) expectClosed(what string) {
	c.t.Helper()
	if rest, err := io.ReadAll(c.reader); len(rest) > 0 || isTimeout(err) {
		c.t.Errorf("%s: got %q, %v; want a closed connection", what, rest, err)
	}
}

func isTimeout(err error) bool {
	netErr, ok := err.(net.Error)
	return ok && netErr.Timeout()
}

func TestRoutes(t *testing.T) {
	listener := listen(t)
	leaving := false
	serve(t, listener, 3, func(c *Config) {
		starting := c.Ready
		c.Ready = func() *api.Problem {
			if leaving {
				return api.NewProblem(api.CodeDraining, "this proxy is leaving")
			}
			return starting()
		}
		metrics := c.Metrics
		c.Metrics = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.RawQuery == "panic" {
				panic("a metric is broken")
			}
			metrics.ServeHTTP(w, r)
		})
	})
	conn := dial(t, listener)
	f := func(method, path string, status int, kind, want string) {
		t.Helper()
		conn.send(method + " " + path + " HTTP/1.1\r\nHost: h\r\nContent-Length: 1\r\n\r\nx")
		response, body := conn.receive(method)
		if got := response.Header.Get("Content-Type"); response.StatusCode != status || got != kind || !strings.Contains(body, want) || response.Header.Get("Server") != "" || response.Header.Get("Date") == "" {
			t.Errorf("%s %s: got %s, %v, %q; want %d, %s, %q", method, path, response.Status, response.Header, body, status, kind, want)
		}
	}
	const text = "text/plain; charset=utf-8"
	f("GET", "/livez", 200, text, "ok\n")
	f("HEAD", "/livez", 200, text, "")
	f("GET", "/metrics", 200, text, "mmm")
	f("GET", "/v1/config", 200, api.TypeJSON, `["a"]`)
	f("GET", "/readyz", 503, api.ProblemType, `"code":"no_ring"`)
	f("GET", "/v1/ring", 503, api.ProblemType, `"code":"no_ring"`)
	f("GET", "/v1/route?key=a", 503, api.ProblemType, `"code":"no_ring"`)
	f("GET", "/", 404, api.ProblemType, `GET / is not served here`)
	f("GET", "/livez/", 404, api.ProblemType, `"code":"not_found"`)
	f("POST", "/livez", 404, api.ProblemType, `POST /livez is not served here`)
	f("GET", "/metrics?panic", 500, api.ProblemType, `"code":"internal"`)
	leaving = true
	f("GET", "/readyz", 503, api.ProblemType, `"code":"draining"`)
}

// TestHTTP10 checks that the response has the version of the request, and closes the connection unless the client wants
// to keep it.
func TestHTTP10(t *testing.T) {
	listener := listen(t)
	serve(t, listener, 1, func(*Config) {})
	conn := dial(t, listener)
	conn.send("GET /livez HTTP/1.0\r\nConnection: keep-alive\r\n\r\n")
	if response, body := conn.receive("GET"); response.Proto != "HTTP/1.0" || response.StatusCode != 200 || body != "ok\n" {
		t.Errorf("got %s %s %q", response.Proto, response.Status, body)
	}
	conn.send("GET /livez HTTP/1.0\r\n\r\n")
	if response, body := conn.receive("GET"); response.Proto != "HTTP/1.0" || body != "ok\n" {
		t.Errorf("got %s %s %q", response.Proto, response.Status, body)
	}
	conn.expectClosed("HTTP/1.0")
}

// TestSlowClients checks that clients that stop in the middle of a request or response, or send no further one, are
// disconnected.
func TestSlowClients(t *testing.T) {
	const size = 16 << 20 // more than the kernel buffers
	f := func(what string, limit func(*Config) *time.Duration, act func(client)) {
		t.Helper()
		listener := listen(t)
		server := serve(t, listener, size, func(c *Config) { *limit(c) = 50 * time.Millisecond })
		conn := dial(t, listener)
		act(conn)
		wait.For(t, "the end of the connection after "+what, func() bool { return server.Connections() == 0 })
	}
	request := func(c *Config) *time.Duration { return &c.RequestTimeout }
	f("no request", request, func(c client) { c.expectClosed("no request") })
	f("half a head", request, func(c client) { c.send("GET /livez HT") })
	f("half a body", request, func(c client) { c.send("GET /livez HTTP/1.1\r\nHost: h\r\nContent-Length: 10\r\n\r\nx") })
	f("no second request", func(c *Config) *time.Duration { return &c.IdleTimeout }, func(c client) {
		c.send("GET /livez HTTP/1.1\r\nHost: h\r\n\r\n")
		c.receive("GET")
		c.expectClosed("no second request")
	})
	f("response not read", func(c *Config) *time.Duration { return &c.ResponseTimeout }, func(c client) {
		c.send("GET /metrics HTTP/1.1\r\nHost: h\r\n\r\n")
		_, _ = c.reader.Peek(1)
	})
}

// TestClose checks that Close closes idle connections at once, serves clients that had only connected, and does not wait
// for clients that stay silent or do not read their responses.
func TestClose(t *testing.T) {
	listener := listen(t)
	server := serve(t, listener, 16<<20, func(*Config) {})
	idle, early, silent, slow := dial(t, listener), dial(t, listener), dial(t, listener), dial(t, listener)
	idle.send("GET /livez HTTP/1.1\r\nHost: h\r\n\r\n")
	idle.receive("GET")
	slow.send("GET /metrics HTTP/1.1\r\nHost: h\r\n\r\n")
	_, _ = slow.reader.Peek(1)
	wait.For(t, "all clients to be accepted", func() bool { return server.Connections() >= 4 })
	ctx, cancel := context.WithCancel(t.Context())
	closed := make(chan struct{})
	go func() {
		server.Close(ctx)
		close(closed)
	}()
	idle.expectClosed("idle")
	early.send("GET /livez HTTP/1.1\r\nHost: h\r\n\r\n")
	if response, _ := early.receive("GET"); response.StatusCode != 200 || !response.Close {
		t.Errorf("a client that had connected got %s, close %v", response.Status, response.Close)
	}
	silent.expectClosed("silent")
	select {
	case <-closed:
		t.Error("Close did not wait for a response in progress")
	default:
	}
	cancel()
	<-closed
	if count := server.Connections(); count != 0 {
		t.Errorf("%d connections are left", count)
	}
}

// TestPlaintextToTLS checks that a client that speaks HTTP to a port with TLS learns so.
func TestPlaintextToTLS(t *testing.T) {
	shown := httptest.NewTLSServer(http.NotFoundHandler()) // for its certificate
	shown.Close()
	listener := listen(t)
	serve(t, tls.NewListener(listener, &tls.Config{Certificates: shown.TLS.Certificates}), 1, func(*Config) {})
	conn := dial(t, listener)
	conn.send("GET /livez HTTP/1.1\r\nHost: h\r\n\r\n")
	got, err := io.ReadAll(conn)
	if want := "HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n"; string(got) != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
	secured := tls.Client(dial(t, listener), &tls.Config{InsecureSkipVerify: true})
	_, _ = io.WriteString(secured, "GET /livez HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n")
	if got, err := io.ReadAll(secured); !strings.HasPrefix(string(got), "HTTP/1.1 200 OK") {
		t.Errorf("got %q, %v", got, err)
	}
}

// TestOnlyProxiesAskForConsent: to consent is to give an address up, so a certificate for monitoring is not enough.
func TestOnlyProxiesAskForConsent(t *testing.T) {
	issue := authority.New(t).Security
	listener, err := issue(transport.RoleProxy, "p1").Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	serve(t, listener, 0, func(config *Config) { config.Consent = func(string) bool { return true } })
	for _, role := range transport.Roles {
		via := issue(role, "p2").Transport(transport.Identity{Role: transport.RoleProxy, Name: "p1"})
		response, err := (&http.Client{Transport: via}).Post(ConsentURL("https", listener.Addr().String(), "192.0.2.1"), "", nil)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		if via.CloseIdleConnections(); (response.StatusCode == http.StatusOK) != (role == transport.RoleProxy) {
			t.Errorf("%s: %s", role, response.Status)
		}
	}
}
