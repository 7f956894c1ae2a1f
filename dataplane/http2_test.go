package dataplane

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"github.com/stead-io/stead/dataplane/internal/accesslog"
	"github.com/stead-io/stead/dataplane/internal/forward"
	"github.com/stead-io/stead/tests/wait"
)

// client returns a client that sends its requests in HTTP/2, over one connection.
func (s serverCert) client(t testing.TB) *http.Client {
	t.Helper()
	transport := &http.Transport{TLSClientConfig: s.config(), Protocols: new(http.Protocols), DisableCompression: true}
	transport.Protocols.SetHTTP2(true)
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport, Timeout: wait.Limit}
}

// startHTTP2 starts a proxy with TLS, and a client in HTTP/2.
func startHTTP2(t *testing.T, script script, edit ...func(*Config)) (*Proxy, *rawNode, *http.Client) {
	t.Helper()
	node, cert := startNode(t, script), newServerCert(t)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())), append(edit, cert.security(t))...)
	return proxy, node, cert.client(t)
}

func request(t testing.TB, proxy *Proxy, method, target string, body io.Reader, fields ...string) *http.Request {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, "https://"+proxy.Addr()+target, body)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("User-Agent", "")
	r.Host = "h"
	for _, field := range fields {
		name, value, _ := strings.Cut(field, ": ")
		r.Header.Add(name, value)
	}
	return r
}

// do sends a request in HTTP/2 and reads the response.
func do(t testing.TB, client *http.Client, r *http.Request) (*http.Response, string) {
	t.Helper()
	response, err := client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	if response.ProtoMajor != 2 {
		t.Errorf("the response is in %s", response.Proto)
	}
	return response, string(body)
}

// unknownLength hides the length of a body from net/http.
type unknownLength struct{ io.Reader }

// TestHTTP2ToHTTP1 checks the bytes in HTTP/1.1 that a node receives for requests in HTTP/2, and the response.
func TestHTTP2ToHTTP1(t *testing.T) {
	proxy, node, client := startHTTP2(t, resp("HTTP/1.1 200 OK\r\nContent-Length: 2\r\nX-A: 1\r\nX-A: 2\r\nConnection: X-B\r\nX-B: 3\r\n\r\nok"))
	f := func(r *http.Request, want, wantBody string) {
		t.Helper()
		response, body := do(t, client, r)
		if r.Method != http.MethodHead && body != "ok" || response.StatusCode != 200 || response.ContentLength != 2 {
			t.Errorf("got %v %q", response, body)
		}
		if got := fmt.Sprint(response.Header); got != "map[Content-Length:[2] X-A:[1 2]]" {
			t.Errorf("the client received %s", got)
		}
		got := node.next(t)
		head, _, _ := strings.Cut(got.raw, "\r\n\r\n")
		head, _, _ = strings.Cut(head, "Stead-Cluster")
		if head != want || got.body != wantBody {
			t.Errorf("the node received\n%q %q, want\n%q %q", head, got.body, want, wantBody)
		}
	}
	f(request(t, proxy, "GET", "/a//b/../c%2Fd?tenant=f&e", nil), "GET /a//b/../c%2Fd?tenant=f&e HTTP/1.1\r\nHost: h\r\n", "")
	f(request(t, proxy, "GET", "/?tenant=t", nil, "Cookie: a=b; c=d", "X-A: 1", "X-A: 2"), "GET /?tenant=t HTTP/1.1\r\nHost: h\r\nCookie: a=b; c=d\r\nX-A: 1\r\nX-A: 2\r\n", "")
	f(request(t, proxy, "HEAD", "/x", nil, "X-Shard-Key: k"), "HEAD /x HTTP/1.1\r\nHost: h\r\nX-Shard-Key: k\r\n", "")
	f(request(t, proxy, "PUT", "/kv/a", strings.NewReader("body")), "PUT /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 4\r\n", "body")
	f(request(t, proxy, "POST", "/kv/a", nil), "POST /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 0\r\n", "")
	f(request(t, proxy, "PUT", "/kv/a", unknownLength{strings.NewReader("body")}), "PUT /kv/a HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n", "body")
	for _, host := range []string{"h:80", "[2001:db8::1]:443"} {
		r := request(t, proxy, "GET", "/kv/a", nil)
		r.Host = host
		f(r, "GET /kv/a HTTP/1.1\r\nHost: "+host+"\r\n", "")
	}
	long := strings.Repeat("long ", 100_000)
	f(request(t, proxy, "PUT", "/kv/a", strings.NewReader(long)), "PUT /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 500000\r\n", long)
	f(request(t, proxy, "PUT", "/kv/a", unknownLength{strings.NewReader(long)}), "PUT /kv/a HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n", long)
	f(request(t, proxy, "PUT", "/kv/a", strings.NewReader("body"), "Expect: 100-continue", "TE: trailers"),
		"PUT /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 4\r\nConnection: TE\r\nTE: trailers\r\n", "body")
}

// TestHTTP2Forwarding checks what the node and the access log get about a client in HTTP/2.
func TestHTTP2Forwarding(t *testing.T) {
	log := t.TempDir() + "/log"
	proxy, node, client := startHTTP2(t, resp(okResponse), func(c *Config) {
		c.Trail = forward.NewForwardingConfig()
		c.AccessLog = accesslog.Config{Format: accesslog.Combined, File: log, Sample: 1}
	})
	response, _ := do(t, client, request(t, proxy, "GET", "/kv/a", nil))
	raw := node.next(t).raw
	for _, want := range []string{"X-Forwarded-For: 127.0.0.1\r\n", "X-Forwarded-Proto: https\r\n", "Via: 2 stead-"} {
		if !strings.Contains(raw, want) {
			t.Errorf("the node received %q, without %q", raw, want)
		}
	}
	if id := response.Header.Get("X-Request-Id"); id == "" || !strings.Contains(raw, id) || response.Header.Get("Via") != "1.1 stead" {
		t.Errorf("the client received %v", response.Header)
	}
	wait.For(t, "a line in the access log", func() bool { return readFile(t, log) != "" })
	if line := readFile(t, log); !strings.Contains(line, ` HTTP/2.0" 200 2 `) || !strings.HasPrefix(line, "127.0.0.1 ") {
		t.Errorf("logged is %q", line)
	}
}

// TestHTTP2Responses checks that bodies, trailers and interim responses are translated to HTTP/2.
func TestHTTP2Responses(t *testing.T) {
	f := func(data, want string) {
		t.Helper()
		proxy, _, client := startHTTP2(t, resp(data))
		var interim []string
		r := request(t, proxy, "GET", "/kv/a", nil)
		r = r.WithContext(httptrace.WithClientTrace(r.Context(), &httptrace.ClientTrace{
			Got1xxResponse: func(code int, header textproto.MIMEHeader) error {
				interim = append(interim, fmt.Sprint(code, header))
				return nil
			},
		}))
		response, body := do(t, client, r)
		if got := fmt.Sprint(interim, response.StatusCode, response.Header, body, response.Trailer); got != want {
			t.Errorf("%q arrives as %s, want %s", data, got, want)
		}
	}
	f("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\nX-Sum: 7\r\n\r\n", "[] 200 map[]okmap[X-Sum:[7]]")
	f("HTTP/1.1 200 OK\r\nTrailer: X-Sum\r\nX-Sum: head\r\nTransfer-Encoding: chunked\r\n\r\n0\r\nX-Sum: 7\r\nContent-Length: 5\r\n\r\n",
		"[] 200 map[X-Sum:[head]]map[X-Sum:[7]]")
	f("HTTP/1.1 103 Early Hints\r\nLink: a\r\n\r\nHTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 204 No Content\r\nDate: today\r\n\r\n",
		"[103 map[Link:[a]]] 204 map[Date:[today]]map[]")
	f("HTTP/1.0 404 Not Found\r\nContent-Type: a/b\r\nContent-Length: 0\r\n\r\n", "[] 404 map[Content-Length:[0] Content-Type:[a/b]]map[]")
	f("HTTP/1.1 304 Not Modified\r\nContent-Length: 7\r\n\r\n", "[] 304 map[]map[]")
}

// TestHTTP2TruncatedResponse checks that a truncated response does not look complete.
func TestHTTP2TruncatedResponse(t *testing.T) {
	f := func(data string) {
		t.Helper()
		proxy, _, client := startHTTP2(t, func(conn net.Conn, _ int, _ received) bool {
			_, _ = io.WriteString(conn, data)
			return false
		})
		response, err := client.Do(request(t, proxy, "GET", "/kv/a", nil))
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		if body, err := io.ReadAll(response.Body); err == nil {
			t.Errorf("%q looks complete: %q", data, body)
		}
	}
	f("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nok")
	f("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n")
}

// TestHTTP2Refusals checks that the proxy refuses the same requests as in HTTP/1.1, and that the connection remains usable.
func TestHTTP2Refusals(t *testing.T) {
	proxy, node, client := startHTTP2(t, resp(okResponse), func(c *Config) { c.BodyMax, c.HeadMax = 8, headMaxMin })
	f := func(r *http.Request, status int, code string) {
		t.Helper()
		response, body := do(t, client, r)
		if response.StatusCode != status || response.Header.Get("Content-Type") != "application/problem+json" || !strings.Contains(body, `"`+code+`"`) {
			t.Errorf("got %v %q, want %d %s", response, body, status, code)
		}
	}
	f(request(t, proxy, "GET", "/x", nil), 400, "no_key")
	f(request(t, proxy, "PUT", "/kv/a", strings.NewReader("123456789")), 413, "too_large")
	f(request(t, proxy, "PUT", "/kv/a", unknownLength{strings.NewReader(strings.Repeat("x", 100_000))}), 413, "too_large")
	f(request(t, proxy, "GET", "/kv/a", nil, "X-Long: "+strings.Repeat("x", headMaxMin)), 431, "header_too_large")
	f(request(t, proxy, "GET", "/kv/a", nil, "X-Shard-Key: a", "X-Shard-Key: b"), 400, "bad_key")
	f(request(t, proxy, "GET", "/kv/a", nil, "Expect: more"), 400, "bad_request")
	for len(node.requests) > 0 {
		if got := node.next(t); got.err == nil {
			t.Errorf("the node received %q", got.raw)
		}
	}
	if response, _ := do(t, client, request(t, proxy, "GET", "/kv/a", nil)); response.StatusCode != 200 {
		t.Errorf("got %v", response)
	}
}

// TestHTTP2EarlyResponse checks that a response that arrives before the end of the body ends the upload.
func TestHTTP2EarlyResponse(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go func() {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		buffer := make([]byte, 4<<10)
		if _, err := conn.Read(buffer); err == nil {
			_, _ = io.WriteString(conn, "HTTP/1.1 413 Content Too Large\r\nContent-Length: 2\r\n\r\nno")
			_, _ = io.Copy(io.Discard, conn)
		}
	}()
	cert := newServerCert(t)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", listener.Addr().String())), cert.security(t))
	stalled, feed := io.Pipe()
	defer feed.Close()
	go func() { _, _ = feed.Write(make([]byte, 100)) }()
	response, body := do(t, cert.client(t), request(t, proxy, "PUT", "/kv/a", stalled))
	if response.StatusCode != 413 || body != "no" {
		t.Errorf("got %v %q", response, body)
	}
}

// TestHTTP2Cancelled checks that a request that the client cancels is cancelled at the node, and that its connection
// remains usable.
func TestHTTP2Cancelled(t *testing.T) {
	cancelled := make(chan error, 1)
	proxy, node, client := startHTTP2(t, func(conn net.Conn, n int, request received) bool {
		if strings.Contains(request.raw, "wait") {
			_ = conn.SetReadDeadline(time.Now().Add(wait.Limit))
			_, err := conn.Read(make([]byte, 1))
			cancelled <- err
			return false
		}
		_, err := io.WriteString(conn, okResponse)
		return err == nil
	})
	do(t, client, request(t, proxy, "GET", "/kv/a", nil))
	node.next(t)
	ctx, cancel := context.WithCancel(t.Context())
	failed := make(chan error, 1)
	go func() {
		_, err := client.Do(request(t, proxy, "GET", "/kv/a?wait", nil).WithContext(ctx))
		failed <- err
	}()
	node.next(t)
	cancel()
	if err := <-failed; !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
	if err := <-cancelled; err == nil || errors.Is(err, context.DeadlineExceeded) || strings.Contains(err.Error(), "timeout") {
		t.Errorf("the node's connection ended with %v", err)
	}
	if response, _ := do(t, client, request(t, proxy, "GET", "/kv/a", nil)); response.StatusCode != 200 || proxy.server.Clients() != 1 {
		t.Errorf("got %v, over %d connections", response, proxy.server.Clients())
	}
}

// TestHTTP2Slow checks that a request is ended if its body makes no progress, or if the client does not read the response.
func TestHTTP2Slow(t *testing.T) {
	t.Parallel()
	proxy, _, client := startHTTP2(t, resp(okResponse), func(c *Config) { c.StreamTimeout = expiring })
	stalled, feed := io.Pipe()
	defer feed.Close()
	go func() { _, _ = feed.Write([]byte("part")) }()
	response, body := do(t, client, request(t, proxy, "PUT", "/kv/a", stalled))
	if response.StatusCode != 408 || !strings.Contains(body, "too_slow") {
		t.Errorf("got %v %q", response, body)
	}

	endless, _, client := startHTTP2(t, func(conn net.Conn, _ int, _ received) bool {
		_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Length: 100000000\r\n\r\n")
		_, _ = conn.Write(make([]byte, 100_000_000))
		return false
	}, func(c *Config) { c.StreamTimeout = expiring })
	unknownLength, err := client.Do(request(t, endless, "GET", "/kv/a", nil))
	if err != nil {
		t.Fatal(err)
	}
	defer unknownLength.Body.Close()
	wait.For(t, "the end of the response that the client does not read", func() bool { return valueOf(endless, "requests_in_flight") == 0 })
}

// TestHTTP2Drain checks that a proxy that stops sends GOAWAY and still responds to requests in flight.
func TestHTTP2Drain(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	node, cert := startNode(t, func(conn net.Conn, _ int, _ received) bool {
		<-release
		_, err := io.WriteString(conn, okResponse)
		return err == nil
	}), newServerCert(t)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())), cert.security(t))
	c := newFramed(t, cert, proxy)
	c.ask(1, ":method", "GET", ":scheme", "https", ":authority", "h", ":path", "/kv/a")
	node.next(t)
	closed := make(chan error, 1)
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), wait.Limit)
		defer cancel()
		closed <- proxy.Close(ctx)
	}()
	if away := c.await(func(f http2.Frame) bool { _, is := f.(*http2.GoAwayFrame); return is }).(*http2.GoAwayFrame); away.ErrCode != http2.ErrCodeNo {
		t.Errorf("the GOAWAY has the code %v", away.ErrCode)
	}
	close(release)
	if status := c.response(1); status != "200" {
		t.Errorf("the request in flight got %s", status)
	}
	_ = c.conn.Close()
	if err := <-closed; err != nil {
		t.Error(err)
	}
}

func readFile(t testing.TB, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}
