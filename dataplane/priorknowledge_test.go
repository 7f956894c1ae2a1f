package dataplane

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"github.com/stead-io/stead/dataplane/internal/forward"
	"github.com/stead-io/stead/tests/wait"
)

// TestHTTP2WithoutTLS checks that a client can begin with HTTP/2, and does not count as one with TLS.
func TestHTTP2WithoutTLS(t *testing.T) {
	t.Parallel()
	node := startNode(t, resp(okResponse))
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())), func(c *Config) { c.Trail = forward.NewForwardingConfig() })
	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	defer transport.CloseIdleConnections()
	for _, body := range []string{"short", strings.Repeat("long ", 500_000)} {
		r := request(t, proxy, "PUT", "/kv/a", strings.NewReader(body))
		r.URL.Scheme = "http"
		if response, got := do(t, &http.Client{Transport: transport, Timeout: wait.Limit}, r); response.StatusCode != 200 || got != "ok" {
			t.Errorf("got %v %q", response, got)
		}
		if got := node.next(t); got.body != body || !strings.Contains(got.raw, "X-Forwarded-Proto: http\r\n") {
			t.Errorf("the node received %.500q", got.raw)
		}
	}
	if clients := proxy.server.Clients(); clients != 1 {
		t.Errorf("the requests took %d connections", clients)
	}
}

// TestPrefaceInPieces checks a client that is silent at first, and then sends its preface byte by byte. It learns the limit on streams.
func TestPrefaceInPieces(t *testing.T) {
	t.Parallel()
	proxy, _ := start(t, ringOf(t, 1, 1), patient, func(c *Config) { c.HTTP2Streams = 7 })
	conn := dial(t, proxy)
	time.Sleep(quiet)
	for i := range len(http2.ClientPreface) {
		_, _ = io.WriteString(conn, http2.ClientPreface[i:i+1])
		time.Sleep(time.Millisecond)
	}
	frame, err := http2.NewFramer(nil, conn).ReadFrame()
	if err != nil {
		t.Fatal(err)
	}
	if streams, _ := frame.(*http2.SettingsFrame).Value(http2.SettingMaxConcurrentStreams); streams != 7 {
		t.Errorf("the proxy allows %d streams", streams)
	}
}

// TestPrefaceRefused checks that the preface begins HTTP/2 neither after a request, nor after a TLS handshake that chose HTTP/1.1.
func TestPrefaceRefused(t *testing.T) {
	t.Parallel()
	node, cert := startNode(t, resp(okResponse)), newServerCert(t)
	plain, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())))
	secure, _ := start(t, ringOf(t, 1, 1), cert.security(t))
	f := func(conn io.ReadWriter, before string) {
		t.Helper()
		_, _ = io.WriteString(conn, before+http2.ClientPreface)
		if got, _ := io.ReadAll(conn); !strings.Contains(string(got), "HTTP/1.1 400 ") {
			t.Errorf("got %q", got)
		}
	}
	f(dial(t, plain), "GET /kv/a HTTP/1.1\r\nHost: h\r\n\r\n")
	f(cert.dial(t, secure, "http/1.1"), "")
}
