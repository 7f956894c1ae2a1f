package dataplane

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/wait"
)

// TestH2CSlowClients checks that responses that their clients do not read do not delay others of the same node.
func TestH2CSlowClients(t *testing.T) {
	t.Parallel()
	const slow, length = 60, 2 << 20
	address := startH2C(t, func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.RequestURI, "long") {
			_, _ = w.Write(make([]byte, length))
		}
		_, _ = io.WriteString(w, "ok")
	})
	cert := newServerCert(t)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", address)), cert.security(t))
	c := newFramed(t, cert, proxy)
	for id := uint32(1); id < 2*slow; id += 2 {
		c.ask(id, head("/kv/long")...)
	}
	wait.For(t, "all slow requests to begin", func() bool { return valueOf(proxy, "requests_in_flight") == slow })
	client := cert.client(t)
	for range 20 { // until the windows of the slow responses are full
		if response, _ := do(t, client, request(t, proxy, "GET", "/kv/a", nil)); response.StatusCode != 200 {
			t.Fatalf("got %v", response.Status)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// TestH2CUnrequestedUpgrade checks that a 101 is an error, as in HTTP/1.1.
func TestH2CUnrequestedUpgrade(t *testing.T) {
	t.Parallel()
	address, requests := startFrameNode(t, func(_ int, f *http2.Framer, id uint32) {
		_ = f.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: append([]byte{0x08, 3}, "101"...), EndHeaders: true})
		_ = f.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: statusOK, EndStream: true, EndHeaders: true})
	})
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", address)))
	if response, body := ask(t, proxy, getA); response.StatusCode != 502 || !strings.Contains(body, "owner_failed") || requests.Load() != 1 {
		t.Errorf("got %v %q after %d requests", response.Status, body, requests.Load())
	}
}

// TestH2CGoAway checks that connections that the node has closed for new requests do not count for the limit, even if
// requests on them continue.
func TestH2CGoAway(t *testing.T) {
	t.Parallel()
	address, _ := startFrameNode(t, func(_ int, f *http2.Framer, id uint32) {
		_ = f.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: statusOK, EndHeaders: true})
		_ = f.WriteGoAway(id, http2.ErrCodeNo, nil)
		_ = f.WriteData(id, false, []byte("x")) // when a client has it, the proxy has the GOAWAY
	})
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", address)))
	for i := range 40 {
		conn, request := dial(t, proxy), getA
		if i >= 16 {
			request = "POST /kv/a HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n" // its body does not end
		}
		_, _ = io.WriteString(conn, request)
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err == nil {
			_, err = io.ReadFull(response.Body, make([]byte, 1))
		}
		if err != nil || response.StatusCode != 200 {
			t.Fatalf("request %d got %v, %v", i, response, err)
		}
	}
}

// startBlockedNode starts a node that does not read from its connection. When ready is closed, it responds to the first
// requests anyway, and reads the rest shortly after a response has been forwarded.
func startBlockedNode(t *testing.T, requests uint32, ready, forwarded <-chan struct{}) (address string) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		_ = listener.Close() // a further connection would wait until the deadline
		defer conn.Close()
		socket := conn.(*net.TCPConn)
		_ = socket.SetReadBuffer(4 << 10)
		f := http2.NewFramer(conn, conn)
		_ = f.WriteSettings()
		_ = f.WriteWindowUpdate(0, 1<<30)
		<-ready
		for id := uint32(1); id < 2*requests; id += 2 {
			_ = f.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: statusOK, EndStream: true, EndHeaders: true})
		}
		<-forwarded
		time.Sleep(quiet) // for the proxy to forward the other responses
		_ = socket.SetReadBuffer(4 << 20)
		_ = socket.SetReadDeadline(time.Now().Add(time.Second))
		_, _ = io.Copy(io.Discard, conn)
	})
	t.Cleanup(func() { _ = listener.Close(); serving.Wait() })
	return api.SchemeH2C + listener.Addr().String()
}

// TestH2CEarlyResponse checks, with the race detector, that the body of a completed request is no longer read: its
// buffer is reused.
func TestH2CEarlyResponse(t *testing.T) {
	t.Parallel()
	const requests = 90
	ready, forwarded := make(chan struct{}), make(chan struct{})
	address := startBlockedNode(t, requests, ready, forwarded)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", address)), func(c *Config) { c.Deadline = wait.Limit })
	respond, proceed := sync.OnceFunc(func() { close(ready) }), sync.OnceFunc(func() { close(forwarded) })
	t.Cleanup(func() { respond(); proceed() }) // the node waits for them, also if the test fails
	put := "PUT /kv/a HTTP/1.1\r\nHost: h\r\nConnection: close\r\nContent-Length: 60000\r\n\r\n" + strings.Repeat("x", 60_000)
	var answered atomic.Int64
	var clients sync.WaitGroup
	for range requests {
		conn := dial(t, proxy)
		clients.Go(func() {
			_, _ = io.WriteString(conn, put)
			if got, _ := io.ReadAll(conn); strings.HasPrefix(string(got), "HTTP/1.1 200 ") {
				answered.Add(1)
				proceed()
			}
		})
	}
	wait.For(t, "all requests to begin", func() bool { return valueOf(proxy, "requests_in_flight") == requests })
	time.Sleep(quiet) // until the connection's buffers are full
	respond()
	clients.Wait()
	if answered.Load() == 0 {
		t.Error("no request got an early response")
	}
}

// TestH2CTrailersWithoutBody checks, with the race detector, that the trailers of an empty body are not set while
// net/http reads the head.
func TestH2CTrailersWithoutBody(t *testing.T) {
	t.Parallel()
	address := startH2C(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		_, _ = io.WriteString(w, r.Trailer.Get("X-Late"))
	})
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", address)))
	for range 50 {
		response, body := ask(t, proxy, "PUT /kv/a HTTP/1.1\r\nHost: h\r\nTrailer: X-Late\r\nTransfer-Encoding: chunked\r\n\r\n0\r\nX-Late: 3\r\n\r\n")
		if response.StatusCode != 200 || body != "3" {
			t.Fatalf("got %v %q", response.Status, body)
		}
	}
}

// TestH2CResetDuringUpload checks that a request ends when the node resets it, although the client's body has not ended.
func TestH2CResetDuringUpload(t *testing.T) {
	t.Parallel()
	address, _ := startFrameNode(t, func(_ int, f *http2.Framer, id uint32) { _ = f.WriteRSTStream(id, http2.ErrCodeInternal) })
	cert := newServerCert(t)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", address)), cert.security(t))
	c := newFramed(t, cert, proxy)
	c.begin(1, false, ":method", "POST", ":scheme", "https", ":authority", "h", ":path", "/kv/a")
	if got := c.response(1); got != "502" {
		t.Errorf("got %s", got)
	}
}

// TestNodeEndsUpload checks that the error names the node if it closes the connection during an upload, even if the
// client is pausing.
func TestNodeEndsUpload(t *testing.T) {
	t.Parallel()
	f := func(address string, edit ...func(*Config)) {
		t.Helper()
		proxy, _ := start(t, ringOf(t, 1, 1, up("n1", address)), edit...)
		conn := dial(t, proxy)
		_, _ = io.WriteString(conn, "PUT /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 10000000\r\n\r\n"+strings.Repeat("x", 2_000_000))
		if response, body := readResponse(t, bufio.NewReader(conn)); response.StatusCode != 502 || !strings.Contains(body, "owner_failed") {
			t.Errorf("got %v %q", response.Status, body)
		}
	}
	done := make(chan struct{})
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close(); <-done }) // the proxy may never have connected
	go func() {
		defer close(done)
		conn, err := listener.Accept()
		if err == nil {
			_, _ = io.CopyN(io.Discard, conn, 1_900_000)
			_ = conn.Close()
		}
	}()
	f(listener.Addr().String())
	f(startH2C(t, func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.CopyN(io.Discard, r.Body, 1_900_000)
		panic(http.ErrAbortHandler)
	}))
}
