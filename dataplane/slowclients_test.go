//go:build unix

package dataplane

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// slowClients is how many clients of each kind there are in TestManySlowClients.
const slowClients = 300

// TestManySlowClients checks that hundreds of clients that send heads or bodies slowly, or do not read their responses,
// do not delay another client, and are disconnected.
func TestManySlowClients(t *testing.T) {
	tier.Long(t)
	large := strings.Repeat("y", 512<<10)
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if r.URL.Path == "/kv/large" {
			_, _ = io.WriteString(w, large)
			return
		}
		_, _ = io.WriteString(w, "ok")
	}))
	defer node.Close()
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.Listener.Addr().String())), func(c *Config) {
		c.HeadTimeout, c.StreamTimeout = 2*expiring, expiring
		c.RateMin = 1 << 20 // applies after twice the StreamTimeout
	})
	var slow sync.WaitGroup
	var statuses [2]sync.Map
	var readers []net.Conn
	begun := time.Now()
	for i := range 3 * slowClients {
		conn := dialNarrow(t, proxy)
		switch i % 3 {
		case 0:
			slow.Go(func() { statuses[0].Store(i, drip(conn, "GET /kv/a HTTP/1.1\r\nHost: h\r\nA: ")) })
		case 1:
			slow.Go(func() {
				statuses[1].Store(i, drip(conn, "PUT /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 100000\r\n\r\n"))
			})
		default:
			_, _ = io.WriteString(conn, "GET /kv/large HTTP/1.1\r\nHost: h\r\n\r\n")
			readers = append(readers, conn)
		}
	}
	for range 20 {
		served(t, proxy, getA, "ok")
	}
	t.Logf("20 requests of another client have ended after %v", time.Since(begun))
	slow.Wait()
	wait.For(t, "the end of slow requests", func() bool { return valueOf(proxy, "requests_in_flight") == 0 })
	t.Logf("%d slow clients of each kind: all disconnected after %v", slowClients, time.Since(begun))
	for kind := range statuses {
		statuses[kind].Range(func(_, status any) bool {
			if status != "HTTP/1.1 408 Request Timeout\r\n" {
				t.Errorf("kind %d: got %q", kind, status)
			}
			return status == "HTTP/1.1 408 Request Timeout\r\n"
		})
	}
	for _, conn := range readers {
		if n, _ := io.Copy(io.Discard, conn); n >= int64(len(large)) {
			t.Fatalf("a client that did not read received all %d bytes", n)
		}
	}
}

// dialNarrow connects a client with small segments and a small buffer, so that a response soon blocks if the client
// does not read.
func dialNarrow(t *testing.T, proxy *Proxy) net.Conn {
	t.Helper()
	dialer := net.Dialer{Control: func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) {
			_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG, 536)
			_ = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, 4<<10)
		})
	}}
	conn, err := dialer.Dial("tcp", proxy.Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(wait.Limit))
	return conn
}

// drip sends data, and then single bytes until there is a response. It returns the status line.
func drip(conn net.Conn, data string) string {
	stop := make(chan struct{})
	var sending sync.WaitGroup
	sending.Go(func() {
		ticker := time.NewTicker(100 * time.Millisecond)
		defer ticker.Stop()
		_, err := io.WriteString(conn, data)
		for err == nil {
			select {
			case <-ticker.C:
				_, err = io.WriteString(conn, "x")
			case <-stop:
				return
			}
		}
	})
	line, _ := bufio.NewReader(conn).ReadString('\n')
	close(stop)
	sending.Wait()
	_ = conn.Close()
	return line
}

// TestConnectionsPerAddress checks that an address can have only ConnectionsPerAddress connections at a time.
func TestConnectionsPerAddress(t *testing.T) {
	t.Parallel()
	node := startNode(t, resp(okResponse))
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())), func(c *Config) { c.ConnectionsPerAddress = 2 })
	first, second := dial(t, proxy), dial(t, proxy)
	for _, conn := range []net.Conn{first, second} {
		_, _ = io.WriteString(conn, getA)
		readResponse(t, bufio.NewReader(conn))
	}
	got, closed := talk(t, proxy, getA)
	if !strings.HasPrefix(got, "HTTP/1.1 503 ") || !strings.Contains(got, `"code":"too_many_connections"`) ||
		!strings.Contains(got, "Retry-After: 1\r\n") || !strings.Contains(got, "Connection: close\r\n") || !closed {
		t.Errorf("the third connection got %q, closed %v", got, closed)
	}
	if _, metrics := get(t, proxy, "/metrics"); !strings.Contains(metrics, `problem="too_many_connections"} 1`) {
		t.Error("the metrics do not count the refused connection")
	}
	_ = first.Close()
	wait.For(t, "a new connection to be accepted", func() bool {
		got, _ := talk(t, proxy, strings.Replace(getA, "\r\n\r\n", "\r\nConnection: close\r\n\r\n", 1))
		return strings.HasPrefix(got, "HTTP/1.1 200 ")
	})
}
