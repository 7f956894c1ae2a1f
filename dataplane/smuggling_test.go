package dataplane

import (
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// TestSmuggling checks that malformed and ambiguous requests are refused and the connection is closed. Neither they nor
// the data after them may reach a node. Each is sent as the first request of a connection and after another one, with a further
// request hidden after it. malformedrequests_test.go lists them.
func TestSmuggling(t *testing.T) {
	t.Parallel()
	node := startNode(t, resp(okResponse))
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())))
	const okRequest = "GET /kv/first HTTP/1.1\r\nHost: h\r\n\r\n"
	const hidden = "GET /kv/hidden HTTP/1.1\r\nHost: h\r\n\r\n"
	// f sends data with another request hidden after it.
	f := func(name, data string) {
		t.Run(name, func(t *testing.T) {
			got, closed := talk(t, proxy, data+hidden)
			if !strings.HasPrefix(got, "HTTP/1.1 400 Bad Request\r\n") || !strings.Contains(got, `"code":"bad_request"`) ||
				!strings.Contains(got, "Connection: close\r\n") || strings.Count(got, "\r\n\r\n") != 1 {
				t.Errorf("got %q", got)
			}
			if !closed {
				t.Error("the connection stays open")
			}
			// After another request on the same connection the result must be the same.
			second, closed := talkFor(t, proxy, okRequest+data+hidden, got)
			if second != okResponse+got || !closed {
				t.Errorf("after another request: got %q", second)
			}
			reached := 1
			if strings.HasPrefix(name, "chunk") {
				reached = 3 // its head is forwarded, too, in both cases
			}
			for range reached {
				if request := node.next(t); request.err == nil && !strings.HasPrefix(request.raw, "GET /kv/first ") {
					t.Errorf("the node received %q as a complete request", request.raw)
				}
			}
			node.none(t)
		})
	}
	malformedRequests(f)
}

// TestRefusedAfterHEAD checks that the response to a malformed request has a body, even if the previous request was a HEAD.
func TestRefusedAfterHEAD(t *testing.T) {
	t.Parallel()
	node := startNode(t, resp("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n"))
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())))
	f := func(data, status, code string) {
		t.Helper()
		unlessLate(t, watchedAfter, func() error {
			conn := dial(t, proxy)
			_, _ = io.WriteString(conn, "HEAD /kv/a HTTP/1.1\r\nHost: h\r\n\r\n"+data)
			_ = conn.(*net.TCPConn).CloseWrite()
			got, _ := listen(t, conn)
			_, refusal, _ := strings.Cut(got, "\r\n\r\n")
			head, body, _ := strings.Cut(refusal, "\r\n\r\n")
			if !strings.HasPrefix(head, "HTTP/1.1 "+status+" ") || !strings.Contains(body, `"code":"`+code+`"`) {
				return fmt.Errorf("%.60q: got %q", data, refusal)
			}
			return nil
		})
	}
	f("GET /kv/a HTTP/1.1\r\nHost: h\r\nA: "+strings.Repeat("x", headMaxDefault), "431", "header_too_large")
	f("GET /kv/a HTT", "400", "bad_request")
	f("GET /kv/a HTTP/1.1\nHost: h\r\n\r\n", "400", "bad_request")
}

// noticedConn calls arrived after each read.
type noticedConn struct {
	net.Conn
	arrived func()
}

func (c noticedConn) Read(data []byte) (int, error) {
	defer c.arrived()
	return c.Conn.Read(data)
}

// TestTruncatedUpload checks that a truncated upload does not look complete to the node.
func TestTruncatedUpload(t *testing.T) {
	t.Parallel()
	begun := make(chan struct{}, 10)
	node := startConnNode(t, func(n *rawNode, conn net.Conn) {
		n.serve(noticedConn{conn, sync.OnceFunc(func() { begun <- struct{}{} })}, resp(okResponse))
	})
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())))
	long := strings.Repeat("x", 200<<10)
	f := func(name, data string, reaches bool) {
		t.Run(name, func(t *testing.T) {
			conn := dial(t, proxy)
			if _, err := io.WriteString(conn, data); err != nil {
				t.Fatal(err)
			}
			if reaches { // a proxy that sees the client's end before it has sent the request need not send it
				select {
				case <-begun:
				case <-time.After(wait.Limit):
					t.Fatal("the request has not reached the node")
				}
			}
			if err := conn.(*net.TCPConn).CloseWrite(); err != nil {
				t.Fatal(err)
			}
			if got, _ := listen(t, conn); strings.Contains(got, "200 OK") {
				t.Errorf("the client received %q", got)
			}
			if !reaches {
				node.none(t)
				return
			}
			if request := node.next(t); request.err == nil {
				t.Errorf("the node received %d bytes as a complete body", len(request.body))
			}
		})
	}
	f("within the head", "PUT /kv/a HTTP/1.1\r\nHost: h\r\nContent-Le", false)
	f("short body", "PUT /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 10\r\n\r\nhello", false)
	f("no body", "PUT /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 10\r\n\r\n", false)
	f("long body", "PUT /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 300000\r\n\r\n"+long, true)
	f("within a chunk", "PUT /kv/a HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\nA\r\nhello", true)
	f("between chunks", "PUT /kv/a HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n", true)
	f("within a size", "PUT /kv/a HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n0", true)
	f("before the trailers end", "PUT /kv/a HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n0\r\n", true)
	f("long chunks", "PUT /kv/a HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n32000\r\n"+long+"\r\n", true)
}

// TestLimits checks the limits on heads and bodies.
func TestLimits(t *testing.T) {
	t.Parallel()
	node := startNode(t, resp(okResponse))
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())), func(c *Config) {
		c.BodyMax, c.HeadMax = 100<<10, 4<<10
	})
	f := func(name, data, status, code string) {
		t.Run(name, func(t *testing.T) {
			if got, _ := talk(t, proxy, data); !strings.HasPrefix(got, "HTTP/1.1 "+status) || !strings.Contains(got, `"code":"`+code+`"`) {
				t.Errorf("got %q", got)
			}
		})
	}
	f("announced body", "PUT /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 102401\r\n\r\n"+strings.Repeat("x", 102401), "413", "too_large")
	node.none(t)
	f("body announced and not sent", "PUT /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 102401\r\n\r\n", "413", "too_large")
	f("expected body", "PUT /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 102401\r\nExpect: 100-continue\r\n\r\n", "413", "too_large")
	node.none(t)
	f("counted body", "PUT /kv/a HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n19001\r\n"+strings.Repeat("x", 0x19001)+"\r\n0\r\n\r\n", "413", "too_large")
	if request := node.next(t); request.err == nil {
		t.Errorf("the node received %d bytes as a complete body", len(request.body))
	}
	f("long head", "GET /kv/a HTTP/1.1\r\nHost: h\r\nA: "+strings.Repeat("x", 4<<10)+"\r\n\r\n", "431", "header_too_large")
	f("endless head", "GET /kv/a HTTP/1.1\r\nHost: h\r\nA: "+strings.Repeat("x", 64<<10), "431", "header_too_large")
	f("long target", "GET /kv/"+strings.Repeat("x", 8<<10)+" HTTP/1.1\r\nHost: h\r\n\r\n", "431", "header_too_large")
	node.none(t)

	got, _ := talk(t, proxy, "PUT /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 102400\r\n\r\n"+strings.Repeat("x", 102400))
	if !strings.HasPrefix(got, "HTTP/1.1 200") || len(node.next(t).body) != 102400 {
		t.Errorf("a body as long as the limit: got %q", got)
	}
}

// TestSlowHead checks that a head must arrive within a fixed time, even if the client keeps sending.
func TestSlowHead(t *testing.T) {
	t.Parallel()
	node := startNode(t, resp(okResponse))
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())), patient, func(c *Config) { c.HeadTimeout = time.Second })
	conn := dial(t, proxy)
	var sending sync.WaitGroup
	sending.Go(func() {
		_, err := io.WriteString(conn, "GET /kv/a HTTP/1.1\r\nHost: h\r\nA: ")
		for err == nil {
			time.Sleep(200 * time.Millisecond)
			_, err = io.WriteString(conn, "b")
		}
	})
	if got, closed := listen(t, conn); !strings.HasPrefix(got, "HTTP/1.1 408") || !closed {
		t.Errorf("got %q, closed %v", got, closed)
	}
	_ = conn.Close()
	sending.Wait()
	node.none(t)
}

// TestSlowBody checks that a body that makes progress may take longer than each of the time limits. The pauses are so
// much shorter than the limits that a slow machine does not reach them.
func TestSlowBody(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const limit, pieces = 5 * time.Second, 30
	node := startNode(t, resp(okResponse))
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())), patient, func(c *Config) {
		c.HeadTimeout, c.StreamTimeout, c.IdleTimeout = limit, limit, limit
	})
	conn := dial(t, proxy)
	send(t, conn, fmt.Sprintf("PUT /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: %d\r\n\r\n", pieces))
	for range pieces {
		time.Sleep(limit * 6 / 5 / pieces)
		send(t, conn, "x")
	}
	if got, _ := listen(t, conn); !strings.HasPrefix(got, "HTTP/1.1 200") {
		t.Errorf("got %q", got)
	}
	if got := node.next(t).body; got != strings.Repeat("x", pieces) {
		t.Errorf("the node received %q", got)
	}
}

// TestSilentClients checks that a client may not stop within a body, nor stay connected without a request.
func TestSilentClients(t *testing.T) {
	t.Parallel()
	node := startNode(t, resp(okResponse))
	view := ringOf(t, 1, 1, up("n1", node.address()))
	proxy, _ := start(t, view, patient, func(c *Config) { c.StreamTimeout = time.Second })
	conn := dial(t, proxy)
	send(t, conn, "PUT /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 10\r\n\r\n01234")
	if got, closed := listen(t, conn); !strings.HasPrefix(got, "HTTP/1.1 408") || !closed {
		t.Errorf("a body without progress: got %q", got)
	}
	proxy, _ = start(t, view, patient, func(c *Config) { c.IdleTimeout = time.Second })
	if got, closed := listen(t, dial(t, proxy)); got != "" || !closed {
		t.Errorf("an idle connection: got %q, closed %v", got, closed)
	}
	node.none(t)
}
