package dataplane

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"github.com/stead-io/stead/api/ring"
)

// startEarlyNode starts a node that responds to each request without reading its body.
func startEarlyNode(t testing.TB, response string) *rawNode {
	return startConnNode(t, func(_ *rawNode, conn net.Conn) {
		if _, err := http.ReadRequest(bufio.NewReader(conn)); err != nil {
			return
		}
		_, _ = io.WriteString(conn, response)
		<-t.Context().Done()
	})
}

// upload sends a request whose body has a length, without regard to the response, and returns that response's status. The
// stream must not be reset before.
func (c *framed) upload(id uint32, length int, path string) string {
	c.t.Helper()
	c.begin(id, false, ":method", "PUT", ":scheme", "https", ":authority", "h", ":path", path, "content-length", fmt.Sprint(length))
	const initialWindow = 65535
	status, ended := "", false
	stream, connection := initialWindow, initialWindow
	for piece := make([]byte, 16<<10); length > 0 || !ended; {
		if size := min(length, stream, connection, len(piece)); size > 0 {
			length, stream, connection = length-size, stream-size, connection-size
			if err := c.WriteData(id, length == 0, piece[:size]); err != nil {
				c.t.Fatal(err)
			}
			continue
		}
		frame, err := c.ReadFrame()
		if err != nil {
			c.t.Fatal(err)
		}
		switch frame := frame.(type) {
		case *http2.SettingsFrame:
			if window, ok := frame.Value(http2.SettingInitialWindowSize); ok {
				stream += int(window) - initialWindow
			}
		case *http2.WindowUpdateFrame:
			if frame.StreamID == 0 {
				connection += int(frame.Increment)
			} else {
				stream += int(frame.Increment)
			}
		case *http2.MetaHeadersFrame:
			status, ended = frame.PseudoValue("status"), frame.StreamEnded()
		case *http2.DataFrame:
			ended = frame.StreamEnded()
		case *http2.RSTStreamFrame:
			c.t.Fatalf("the stream was reset with %s, %d bytes before the end of the body", frame.ErrCode, length)
		}
	}
	return status
}

// TestEarlyResponses checks that a client that sends its whole request before it reads gets a response that was sent
// earlier, by a node or by the proxy itself.
func TestEarlyResponses(t *testing.T) {
	t.Parallel()
	const length = 4 << 20
	f := func(want string, node []ring.Node, path string, edit func(*Config)) {
		t.Helper()
		cert := newServerCert(t)
		proxy, _ := start(t, ringOf(t, 1, 1, node...), patient, edit)
		secured, _ := start(t, ringOf(t, 1, 1, node...), patient, edit, cert.security(t))
		for name, conn := range map[string]net.Conn{"without TLS": dial(t, proxy), "with TLS": cert.dial(t, secured)} {
			if _, err := fmt.Fprintf(conn, "PUT %s HTTP/1.1\r\nHost: h\r\nContent-Length: %d\r\n\r\n%s", path, length, strings.Repeat("x", length)); err != nil {
				t.Errorf("%s, %s: cannot send the request: %v", want, name, err)
				continue
			}
			if response, _ := readResponse(t, bufio.NewReader(conn)); !strings.HasPrefix(response.Status, want) {
				t.Errorf("%s: got %s, want %s", name, response.Status, want)
			}
		}
		if got := newFramed(t, cert, secured).upload(1, length, path); got != want {
			t.Errorf("HTTP/2: got %s, want %s", got, want)
		}
	}
	same := func(*Config) {}
	for _, response := range []string{
		"401 Unauthorized\r\nContent-Length: 0\r\n\r\n", "413 Too Large\r\nContent-Length: 5\r\n\r\nlarge", "200 OK\r\nContent-Length: 2\r\n\r\nok",
		"403 Forbidden\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nno\r\n0\r\n\r\n",
	} {
		f(response[:3], []ring.Node{up("n1", startEarlyNode(t, "HTTP/1.1 "+response).address())}, "/kv/a", same)
	}
	idle := []ring.Node{up("n1", startNode(t, resp(okResponse)).address())}
	f("400", idle, "/", same)
	f("413", idle, "/kv/a", func(c *Config) { c.BodyMax = 1000 })
	f("503", nil, "/kv/a", func(c *Config) { c.Deadline = 50 * time.Millisecond })
}

// lingerHalf is half of the time for which a proxy reads the rest of a request after its response.
const lingerHalf = 15 * time.Second

// TestEarlyResponseEnds checks that clients that stop sending after an early response in HTTP/2 get its end soon.
func TestEarlyResponseEnds(t *testing.T) {
	t.Parallel()
	node, cert := startEarlyNode(t, "HTTP/1.1 401 Unauthorized\r\nContent-Length: 2\r\n\r\nno"), newServerCert(t)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())), cert.security(t))
	began := time.Now()
	got, body := do(t, cert.client(t), request(t, proxy, "PUT", "/kv/a", strings.NewReader(strings.Repeat("x", 8<<20))))
	if got.StatusCode != 401 || body != "no" || time.Since(began) > lingerHalf {
		t.Errorf("got %s %q after %v", got.Status, body, time.Since(began))
	}
}

// TestCloseDuringEarlyResponse checks that a proxy does not wait longer than its context for clients that send on after
// the response.
func TestCloseDuringEarlyResponse(t *testing.T) {
	t.Parallel()
	f := func(send func(cert serverCert, proxy *Proxy)) {
		t.Helper()
		node, cert := startEarlyNode(t, "HTTP/1.1 401 Unauthorized\r\nContent-Length: 0\r\n\r\n"), newServerCert(t)
		proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())), cert.security(t))
		send(cert, proxy)
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		began := time.Now()
		_ = proxy.Close(ctx)
		if took := time.Since(began); took > lingerHalf {
			t.Errorf("the proxy took %v to close", took)
		}
	}
	f(func(cert serverCert, proxy *Proxy) {
		conn := cert.dial(t, proxy)
		_, _ = io.WriteString(conn, "PUT /kv/a HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n")
		readResponse(t, bufio.NewReader(conn))
		go func() {
			for err := error(nil); err == nil; time.Sleep(time.Millisecond) {
				_, err = io.WriteString(conn, "1\r\nx\r\n")
			}
		}()
	})
	f(func(cert serverCert, proxy *Proxy) {
		c := newFramed(t, cert, proxy)
		c.begin(1, false, ":method", "PUT", ":scheme", "https", ":authority", "h", ":path", "/kv/a")
		if got := c.response(1); got != "401" {
			t.Errorf("got %s", got)
		}
		go func() {
			for err := error(nil); err == nil; time.Sleep(time.Millisecond) {
				err = c.WriteData(1, false, []byte("x"))
			}
		}()
	})
}
