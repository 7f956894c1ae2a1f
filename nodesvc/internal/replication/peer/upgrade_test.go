package peer

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
)

func dialTCP(ctx context.Context, _ api.NodeID, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

// serveNode starts an HTTP server that accepts connections of other nodes for a manager.
func serveNode(t testing.TB, manager *Manager) (address string) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if conn, err := Upgrade(w, r); err == nil {
			manager.Accept(conn, "")
		}
	}))
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// openOverTCP opens nodes a and b, which connect over TCP and HTTP.
func openOverTCP(t testing.TB, handlerA, handlerB Handler) (a, b *Manager) {
	t.Helper()
	a = Open(Config{Self: testHello("a"), Handler: handlerA, Dial: DialHTTP(dialTCP)})
	b = Open(Config{Self: testHello("b"), Handler: handlerB, Dial: DialHTTP(dialTCP)})
	t.Cleanup(func() { _, _ = a.Close(), b.Close() })
	list := []api.SlotNode{{ID: "a", Address: serveNode(t, a)}, {ID: "b", Address: serveNode(t, b)}}
	b.Follow(list)
	a.Follow(list)
	return a, b
}

// channelHandler is a Handler that sends its events to channels.
type channelHandler struct {
	connected    chan Hello
	disconnected chan Hello
	frames       chan []byte
}

func newChannelHandler() *channelHandler {
	return &channelHandler{connected: make(chan Hello, 16), disconnected: make(chan Hello, 16), frames: make(chan []byte, 16)}
}

func (h *channelHandler) Connected(from Hello)                  { h.connected <- from }
func (h *channelHandler) Disconnected(from Hello)               { h.disconnected <- from }
func (h *channelHandler) Receive(_ Hello, _ uint8, body []byte) { h.frames <- body }

// Two nodes connect over HTTP, and frames of the largest size arrive.
func TestConnectOverHTTP(t *testing.T) {
	handlerA, handlerB := newChannelHandler(), newChannelHandler()
	a, b := openOverTCP(t, handlerA, handlerB)
	if from := <-handlerB.connected; from != testHello("a") {
		t.Errorf("%+v", from)
	}
	<-handlerA.connected
	large := strings.Repeat("x", FrameMax)
	if err := errors.Join(a.Send("b", 1, []byte(large)), b.Send("a", 1, []byte("answer"))); err != nil {
		t.Fatal(err)
	}
	if got := <-handlerB.frames; string(got) != large {
		t.Errorf("%d bytes arrived", len(got))
	}
	if got := <-handlerA.frames; string(got) != "answer" {
		t.Errorf("%q arrived", got)
	}
}

// Two nodes connect over TLS. A node whose certificate names another one is refused.
func TestConnectOverTLS(t *testing.T) {
	handlerA, handlerB := newChannelHandler(), newChannelHandler()
	b := Open(Config{Self: testHello("b"), Handler: handlerB})
	caller := atomic.Pointer[api.NodeID]{}
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if conn, err := Upgrade(w, r); err == nil {
			b.Accept(conn, *caller.Load())
		}
	}))
	t.Cleanup(server.Close)
	roots := server.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs
	dialer := tls.Dialer{Config: &tls.Config{RootCAs: roots, ServerName: "example.com"}}
	a := Open(Config{Self: testHello("a"), Handler: handlerA, Dial: DialHTTP(func(ctx context.Context, _ api.NodeID, address string) (net.Conn, error) {
		return dialer.DialContext(ctx, "tcp", address)
	})})
	t.Cleanup(func() { _, _ = a.Close(), b.Close() })

	certified := api.NodeID("a")
	caller.Store(&certified)
	a.Follow([]api.SlotNode{{ID: "b", Address: server.Listener.Addr().String()}})
	<-handlerA.connected
	<-handlerB.connected
	if err := errors.Join(a.SendBulk(t.Context(), "b", 1, make([]byte, BulkMax)), b.Send("a", 1, make([]byte, FrameMax))); err != nil {
		t.Fatal(err)
	}
	if up, down := <-handlerB.frames, <-handlerA.frames; len(up) != BulkMax || len(down) != FrameMax {
		t.Errorf("%d and %d bytes arrived", len(up), len(down))
	}

	other := api.NodeID("c") // from now on the certificate names c
	caller.Store(&other)
	before := a.Stats()[0].Connections
	b.Follow(nil)
	b.Follow([]api.SlotNode{{ID: "a"}})
	<-handlerA.disconnected
	conn, err := a.config.Dial(t.Context(), "b", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	_, err = handshaker{self: testHello("a"), timeout: time.Minute}.dialled(conn, "b")
	if !errors.Is(err, errRefused) {
		t.Errorf("with a certificate of c: %v", err)
	}
	_ = conn.Close()
	if now := a.Stats()[0]; now.Connected || now.Connections != before {
		t.Errorf("with a certificate of c: %+v", now)
	}
}

// Bytes that arrive together with the request are read from the upgraded connection.
func TestUpgradeKeepsBufferedBytes(t *testing.T) {
	conns := make(chan net.Conn, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		conn, err := Upgrade(w, r)
		if err != nil {
			t.Error(err)
		}
		conns <- conn
	}))
	defer server.Close()
	conn, err := dialTCP(t.Context(), "", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_, _ = io.WriteString(conn, "GET "+Path+" HTTP/1.1\r\nHost: b\r\nConnection: close, upgrade\r\nUpgrade: Stead-Replication/1\r\n\r\nfirst")
	upgraded := <-conns
	defer func() { _ = upgraded.Close() }()
	if transport.RawConn(upgraded) == upgraded {
		t.Log("no bytes arrived with the request")
	}
	_, _ = io.WriteString(conn, " second")
	got := make([]byte, len("first second"))
	if _, err := io.ReadFull(upgraded, got); err != nil || string(got) != "first second" {
		t.Errorf("%q, %v", got, err)
	}
}

func TestInvalidUpgradeRequests(t *testing.T) {
	f := func(status int, change func(*http.Request)) {
		t.Helper()
		r := httptest.NewRequest(http.MethodGet, Path, nil)
		r.Header.Set("Connection", "Upgrade")
		r.Header.Set("Upgrade", Protocol)
		change(r)
		w := httptest.NewRecorder() // cannot be hijacked
		if _, err := Upgrade(w, r); !errors.Is(err, ErrNotUpgraded) {
			t.Errorf("%v", err)
		}
		if w.Code != status {
			t.Errorf("%d, want %d", w.Code, status)
		}
	}
	f(400, func(r *http.Request) { r.Method = http.MethodPost })
	f(400, func(r *http.Request) { r.ContentLength = 1 })
	f(400, func(r *http.Request) { r.Header.Del("Connection") })
	f(400, func(r *http.Request) { r.Header.Set("Upgrade", "websocket") })
	f(400, func(r *http.Request) { r.Header.Add("Upgrade", "websocket") })
	f(501, func(*http.Request) {}) // as with HTTP/2
}

func TestInvalidUpgradeResponses(t *testing.T) {
	const headers = "Connection: upgrade\r\nUpgrade: " + Protocol + "\r\n"
	f := func(response, want string) {
		t.Helper()
		here, there := net.Pipe()
		go func() {
			_, _ = http.ReadRequest(bufio.NewReader(there))
			_, _ = io.WriteString(there, response)
			_ = there.Close()
		}()
		dial := DialHTTP(func(context.Context, api.NodeID, string) (net.Conn, error) { return here, nil })
		conn, err := dial(t.Context(), "b", "b:1")
		if want == "" {
			if err != nil {
				t.Fatal(err)
			}
			rest, err := io.ReadAll(conn)
			if err != nil || string(rest) != "rest" {
				t.Errorf("after the response: %q, %v", rest, err)
			}
			_ = conn.Close()
			return
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v does not contain %q", err, want)
		}
	}
	f("HTTP/1.1 101 Switching Protocols\r\n"+headers+"\r\nrest", "")
	f("HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: h2c\r\n\r\n", "not upgraded")
	f("HTTP/1.1 101 Switching Protocols\r\n\r\n", "not upgraded")
	f("HTTP/1.1 404 Not Found\r\n"+headers+"Content-Length: 0\r\n\r\n", `"404 Not Found"`)
	f("SSH-2.0-OpenSSH_9.9\r\n", "cannot read the response")
	f("HTTP/1.1 101 Switching Protocols\r\nX: "+strings.Repeat("x", responseMax)+"\r\n"+headers+"\r\n", "cannot read the response")
	f("", "cannot read the response")
}

// An upgrade without a response ends with its context. An error of dialling is returned.
func TestUpgradeFails(t *testing.T) {
	here, there := net.Pipe()
	defer func() { _ = there.Close() }()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	dial := DialHTTP(func(context.Context, api.NodeID, string) (net.Conn, error) { return here, nil })
	if _, err := dial(ctx, "b", "b:1"); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("%v", err)
	}
	refused := fmt.Errorf("no route")
	dial = DialHTTP(func(context.Context, api.NodeID, string) (net.Conn, error) { return nil, refused })
	if _, err := dial(t.Context(), "b", "b:1"); !errors.Is(err, refused) {
		t.Errorf("%v", err)
	}
}
