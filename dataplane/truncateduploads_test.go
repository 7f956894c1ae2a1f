package dataplane

import (
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/net/http2"

	"github.com/stead-io/stead/dataplane/internal/accesslog"
	"github.com/stead-io/stead/tests/wait"
)

const (
	putLength = "PUT /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: "
	putChunks = "PUT /kv/a HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n"
)

var problemPattern = regexp.MustCompile(`"problem":"([a-z_]*)"`)

// problemLogged waits until an access log has count lines, and returns the problem in the last one.
func problemLogged(t *testing.T, path string, count int) string {
	t.Helper()
	found := problemPattern.FindStringSubmatch(waitForLines(t, path, count)[count-1])
	if found == nil {
		return ""
	}
	return found[1]
}

// TestTruncatedUploadReported checks that access log, metrics and spans distinguish clients that disconnect within
// their body (client_gone) from those that send a malformed one (bad_request).
func TestTruncatedUploadReported(t *testing.T) {
	t.Parallel()
	node := startNode(t, resp(okResponse))
	path, edit := logToFile(t, accesslog.JSON)
	collector := startCollector(t)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())), edit, collector.configure(1))
	closed := func(conn net.Conn) { _ = conn.Close() }
	halfClosed := func(conn net.Conn) { _ = conn.(*net.TCPConn).CloseWrite() }
	reset := func(conn net.Conn) {
		_ = conn.(*net.TCPConn).SetLinger(0)
		_ = conn.Close()
	}
	stays := func(net.Conn) {}
	count, gone, malformed := 0, 0, 0
	f := func(name, data string, leave func(net.Conn), want string) {
		t.Run(name, func(t *testing.T) {
			conn := dial(t, proxy)
			_, _ = io.WriteString(conn, data)
			if want == "client_gone" {
				wait.For(t, "the request", func() bool { return valueOf(proxy, "requests_in_flight") == 1 })
				gone++
			} else {
				malformed++
			}
			leave(conn)
			if count++; problemLogged(t, path, count) != want {
				t.Errorf("logged is %s, want %s", waitForLines(t, path, count)[count-1], want)
			}
			wait.For(t, "the end of the request", func() bool { return valueOf(proxy, "requests_in_flight") == 0 })
		})
	}
	long := strings.Repeat("x", 200<<10)
	for name, leave := range map[string]func(net.Conn){"closed": closed, "half-closed": halfClosed, "reset": reset} {
		f(name+" within a short body", putLength+"10\r\n\r\nhello", leave, "client_gone")
		f(name+" before a body", putLength+"10\r\n\r\n", leave, "client_gone")
		f(name+" within a long body", putLength+"300000\r\n\r\n"+long, leave, "client_gone")
		f(name+" before a long body that was asked for", putLength+"3000000\r\nExpect: 100-continue\r\n\r\n", leave, "client_gone")
		f(name+" within a chunk", putChunks+"A\r\nhello", leave, "client_gone")
		f(name+" between chunks", putChunks+"5\r\nhello\r\n", leave, "client_gone")
		f(name+" within trailers", putChunks+"5\r\nhello\r\n0\r\nA: b", leave, "client_gone")
	}
	f("a chunk without size", putChunks+"5\r\nhello\r\nno size\r\n", stays, "bad_request")
	f("a chunk without end", putChunks+"5\r\nhello, world\r\n", stays, "bad_request")
	f("a trailer that may not be one", putChunks+"0\r\nContent-Length: 5\r\n\r\n", stays, "bad_request")
	metric(t, proxy, fmt.Sprintf(`stead_proxy_requests_total{code="4xx",problem="client_gone"} %d`, gone))
	metric(t, proxy, fmt.Sprintf(`stead_proxy_requests_total{code="4xx",problem="bad_request"} %d`, malformed))
	faults := make(map[string]int)
	for _, span := range collector.all(t, proxy) {
		for _, fault := range []string{"client_gone", "client_failed"} {
			if strings.Contains(describeSpan(span), "error.type="+fault) {
				faults[fault]++
			}
		}
	}
	if sent := 3 * 5; faults["client_gone"] != sent || faults["client_failed"] != malformed {
		t.Errorf("attempts failed with %v, want %d and %d", faults, sent, malformed)
	}
}

// TestHTTP2TruncatedUploadReported checks the same for HTTP/2, where the stream is reset or the connection ends.
func TestHTTP2TruncatedUploadReported(t *testing.T) {
	t.Parallel()
	node, cert := startNode(t, resp(okResponse)), newServerCert(t)
	path, edit := logToFile(t, accesslog.JSON)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())), cert.security(t), edit)
	count := 0
	f := func(name, length, data string, leave func(*framed), want string) {
		t.Run(name, func(t *testing.T) {
			c := newFramed(t, cert, proxy)
			fields := []string{":method", "PUT", ":scheme", "https", ":authority", "h", ":path", "/kv/a"}
			if length != "" {
				fields = append(fields, "content-length", length)
			}
			c.begin(1, false, fields...)
			_ = c.WriteData(1, false, []byte(data))
			wait.For(t, "the request", func() bool { return valueOf(proxy, "requests_in_flight") == 1 })
			leave(c)
			if count++; problemLogged(t, path, count) != want {
				t.Errorf("logged is %s, want %s", waitForLines(t, path, count)[count-1], want)
			}
			wait.For(t, "the end of the request", func() bool { return valueOf(proxy, "requests_in_flight") == 0 })
		})
	}
	resets := func(c *framed) { _ = c.WriteRSTStream(1, http2.ErrCodeCancel) }
	closes := func(c *framed) { _ = c.conn.Close() }
	for name, leave := range map[string]func(*framed){"reset": resets, "closed": closes} {
		f(name+" within a short body", "10", "hello", leave, "client_gone")
		f(name+" within a long body", "100000", "hello", leave, "client_gone")
		f(name+" within a body of no length", "", "hello", leave, "client_gone")
	}
	f("shorter than announced", "10", "hello", func(c *framed) { _ = c.WriteData(1, true, nil) }, "bad_request")
	f("longer than announced", "10", "hello", func(c *framed) { _ = c.WriteData(1, true, []byte("hello, world")) }, "bad_request")
}
