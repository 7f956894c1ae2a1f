package dataplane

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// framed is a client that sends any HTTP/2 frames.
type framed struct {
	*http2.Framer
	t       testing.TB
	conn    net.Conn
	encoder *hpack.Encoder
	block   bytes.Buffer
}

func newFramed(t testing.TB, cert serverCert, proxy *Proxy) *framed {
	t.Helper()
	conn := cert.dial(t, proxy, "h2")
	c := &framed{Framer: http2.NewFramer(conn, conn), t: t, conn: conn}
	c.encoder = hpack.NewEncoder(&c.block)
	c.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	_, _ = io.WriteString(conn, http2.ClientPreface)
	if err := c.WriteSettings(); err != nil {
		t.Fatal(err)
	}
	return c
}

// ask sends a request without a body. The fields are names and values in turn.
func (c *framed) ask(id uint32, fields ...string) {
	c.begin(id, true, fields...)
}

func (c *framed) begin(id uint32, end bool, fields ...string) {
	c.t.Helper()
	c.block.Reset()
	for i := 0; i < len(fields); i += 2 {
		_ = c.encoder.WriteField(hpack.HeaderField{Name: fields[i], Value: fields[i+1]})
	}
	if err := c.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: c.block.Bytes(), EndStream: end, EndHeaders: true}); err != nil {
		c.t.Fatal(err)
	}
}

// await reads frames until it finds the wanted one.
func (c *framed) await(wanted func(http2.Frame) bool) http2.Frame {
	c.t.Helper()
	_ = c.conn.SetDeadline(time.Now().Add(wait.Limit))
	for {
		frame, err := c.ReadFrame()
		if err != nil {
			c.t.Fatal(err)
		}
		if wanted(frame) {
			return frame
		}
	}
}

// response returns the status of the response on a stream, or the code with which the stream was reset.
func (c *framed) response(id uint32) string {
	c.t.Helper()
	frame := c.await(func(f http2.Frame) bool {
		switch f.(type) {
		case *http2.MetaHeadersFrame, *http2.RSTStreamFrame:
			return f.Header().StreamID == id
		default:
			return false
		}
	})
	if reset, is := frame.(*http2.RSTStreamFrame); is {
		return reset.ErrCode.String()
	}
	return frame.(*http2.MetaHeadersFrame).PseudoValue("status")
}

// TestHTTP2Malformed checks that a request is not forwarded if it would become several requests, or another one, in
// HTTP/1.1.
func TestHTTP2Malformed(t *testing.T) {
	t.Parallel()
	node, cert := startNode(t, resp(okResponse)), newServerCert(t)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())), cert.security(t))
	c := newFramed(t, cert, proxy)
	id := uint32(1)
	f := func(end bool, want string, fields ...string) {
		t.Helper()
		head := map[string]string{":method": "GET", ":scheme": "https", ":authority": "h", ":path": "/kv/a"}
		var rest []string
		for i := 0; i < len(fields); i += 2 {
			if _, pseudo := head[fields[i]]; pseudo {
				head[fields[i]] = fields[i+1]
			} else {
				rest = append(rest, fields[i], fields[i+1])
			}
		}
		all := append([]string{":method", head[":method"], ":scheme", head[":scheme"], ":authority", head[":authority"], ":path", head[":path"]}, rest...)
		c.begin(id, end, all...)
		if got := c.response(id); got != want {
			t.Errorf("%q gets %s, want %s", fields, got, want)
		}
		id += 2
	}
	f(true, "200")
	node.next(t)
	f(true, "200", slices.Repeat([]string{"x-many", "m"}, 600)...)
	node.next(t)
	for _, path := range []string{"/kv/a HTTP/1.1\r\nHost: b\r\n\r\nGET /b", "/kv/a\r\nX: y", "/kv/a\n", "/kv/a\x00", ""} {
		f(true, "PROTOCOL_ERROR", ":path", path)
	}
	f(true, "400", ":path", "/kv/a b")
	f(true, "400", ":path", "/kv/a HTTP/1.1")
	f(true, "PROTOCOL_ERROR", ":path", "/kv/a\tb")
	f(true, "PROTOCOL_ERROR", ":path", "http://h/kv/a")
	f(true, "400", ":path", "*")
	f(true, "400", ":method", "GET /kv/b")
	f(true, "PROTOCOL_ERROR", ":authority", "u@h")
	f(true, "400", ":authority", "h/x")
	f(true, "PROTOCOL_ERROR", ":scheme", "gopher")
	f(true, "PROTOCOL_ERROR", "x-a", "b\r\nX-Shard-Key: c")
	f(true, "PROTOCOL_ERROR", "X-A", "b")
	f(true, "PROTOCOL_ERROR", "x a", "b")
	for _, field := range []string{"connection", "keep-alive", "proxy-connection", "transfer-encoding", "upgrade"} {
		f(true, "400", field, "x")
		f(false, "400", field, "chunked")
	}
	f(true, "400", "transfer_encoding", "chunked")
	f(true, "400", "content_length", "5")
	f(true, "400", "te", "gzip")
	f(true, "400", "host", "other")
	f(true, "PROTOCOL_ERROR", "content-length", "5")
	f(false, "PROTOCOL_ERROR", "content-length", "5", "content-length", "6")
	f(false, "400", "content-length", "5,5")
	f(false, "400", "content-length", "+5")
	c.begin(id, true, ":method", "CONNECT", ":authority", "h:80")
	if got := c.response(id); got != "501" {
		t.Errorf("CONNECT gets %s", got)
	}
	node.none(t)
}

// TestHTTP2LengthDiffers checks that a body that differs from its Content-Length does not look complete to the node.
func TestHTTP2LengthDiffers(t *testing.T) {
	t.Parallel()
	node, cert := startNode(t, resp(okResponse)), newServerCert(t)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())), cert.security(t))
	c := newFramed(t, cert, proxy)
	f := func(id uint32, length string, data ...string) {
		t.Helper()
		c.begin(id, false, ":method", "PUT", ":scheme", "https", ":authority", "h", ":path", "/kv/a", "content-length", length)
		for i, piece := range data {
			_ = c.WriteData(id, i == len(data)-1, []byte(piece))
		}
		if got := c.response(id); got == "200" {
			t.Errorf("%s for %q gets %s", length, data, got)
		}
	}
	f(1, "5", "four")
	f(3, "3", "four")
	f(5, "100000", strings.Repeat("x", 10_000), "end")
	for len(node.requests) > 0 {
		if got := node.next(t); got.err == nil {
			t.Errorf("the node received %q as complete", got.raw)
		}
	}
}

// TestHTTP2RequestsLimit checks that several requests on one connection count for the limit on connections, and that
// those over it get 503.
func TestHTTP2RequestsLimit(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	node, cert := startNode(t, func(conn net.Conn, _ int, _ received) bool {
		<-release
		_, err := io.WriteString(conn, okResponse)
		return err == nil
	}), newServerCert(t)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())), cert.security(t), func(c *Config) { c.Connections = 2 })
	c := newFramed(t, cert, proxy)
	head := []string{":method", "GET", ":scheme", "https", ":authority", "h", ":path", "/kv/a"}
	for _, id := range []uint32{1, 3} {
		c.ask(id, head...)
		node.next(t)
	}
	c.ask(5, head...)
	if got := c.response(5); got != "503" {
		t.Errorf("the request over the limit gets %s", got)
	}
	if got, err := io.ReadAll(dial(t, proxy)); len(got) > 0 {
		t.Errorf("another client gets %q, %v", got, err)
	}
	close(release)
	for range 2 {
		c.await(func(f http2.Frame) bool { _, is := f.(*http2.MetaHeadersFrame); return is })
	}
	wait.For(t, "the end of the requests", func() bool { return valueOf(proxy, "requests_in_flight") == 0 })
	c.ask(7, head...)
	if got := c.response(7); got != "200" {
		t.Errorf("the next request gets %s", got)
	}
}

// TestHTTP2ConnectionsPerAddress checks that a connection over the limit of its address gets 503 for its request.
func TestHTTP2ConnectionsPerAddress(t *testing.T) {
	t.Parallel()
	node, cert := startNode(t, resp(okResponse)), newServerCert(t)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())), cert.security(t), oneConnPerAddress)
	cert.dial(t, proxy, "h2")
	response, body := do(t, cert.client(t), request(t, proxy, "GET", "/kv/a", nil))
	if response.StatusCode != 503 || !strings.Contains(body, "too_many_connections") {
		t.Errorf("got %v %q", response, body)
	}
	wait.For(t, "the end of the second connection", func() bool { return proxy.server.Clients() == 1 })
}

// TestConnectionsPerAddressSlowClients checks that clients over the limit get their response also if each round trip takes
// long.
func TestConnectionsPerAddressSlowClients(t *testing.T) {
	t.Parallel()
	cert := newServerCert(t)
	f := func(protocol string, send func(*tls.Conn) (*http.Response, error)) {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel() // it may wait for other tests, so the first connection is opened afterwards: the proxy closes idle ones
			proxy, _ := start(t, ringOf(t, 1, 1), cert.security(t), oneConnPerAddress)
			cert.dial(t, proxy)
			conn := dial(t, proxy)
			time.Sleep(time.Second)
			secured := tls.Client(conn, cert.config(protocol))
			if err := secured.Handshake(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			response, err := send(secured)
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			if body, err := io.ReadAll(response.Body); response.StatusCode != 503 || !strings.Contains(string(body), "too_many_connections") || err != nil {
				t.Errorf("got %v %q, %v", response, body, err)
			}
		})
	}
	f("http/1.1", func(conn *tls.Conn) (*http.Response, error) { // net/http's client accepts no response before its request
		_, _ = io.WriteString(conn, "GET /kv/a HTTP/1.1\r\nHost: h\r\n\r\n")
		return http.ReadResponse(bufio.NewReader(conn), nil)
	})
	f("h2", func(conn *tls.Conn) (*http.Response, error) {
		client := cert.client(t)
		client.Transport.(*http.Transport).DialTLSContext = func(context.Context, string, string) (net.Conn, error) { return conn, nil }
		return client.Get("https://proxy/kv/a")
	})
}

// TestHTTP2RapidReset checks that the connection of a client that resets requests faster than they end is closed. Here,
// they wait for a node that cannot be reached.
func TestHTTP2RapidReset(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	address, _ := closedPort(t)
	cert := newServerCert(t)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", address)), cert.security(t))
	c := newFramed(t, cert, proxy)
	go func() {
		for id := uint32(1); id < 3_000; id += 2 {
			c.block.Reset()
			for _, field := range []hpack.HeaderField{{Name: ":method", Value: "GET"}, {Name: ":scheme", Value: "https"}, {Name: ":authority", Value: "h"}, {Name: ":path", Value: "/kv/a"}} {
				_ = c.encoder.WriteField(field)
			}
			if c.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: c.block.Bytes(), EndStream: true, EndHeaders: true}) != nil ||
				c.WriteRSTStream(id, http2.ErrCodeCancel) != nil {
				return
			}
		}
	}()
	if away := c.await(func(f http2.Frame) bool { _, is := f.(*http2.GoAwayFrame); return is }).(*http2.GoAwayFrame); away.ErrCode != http2.ErrCodeEnhanceYourCalm {
		t.Errorf("the GOAWAY has the code %v", away.ErrCode)
	}
	wait.For(t, "the end of the client's requests", func() bool { return valueOf(proxy, "requests_in_flight") == 0 })
}
