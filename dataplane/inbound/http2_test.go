package inbound

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/wait"
)

// okHandler responds "ok" to every request.
type okHandler struct{}

func (okHandler) Serve(c *Conn)    { _ = c.Send([]byte("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")) }
func (okHandler) Refuse(c *Conn)   { okHandler{}.Serve(c) }
func (okHandler) Admit(*Conn) bool { return true }

// TestReloadHTTP2 checks that the http2Server of previous settings is removed after its last connection has ended.
func TestReloadHTTP2(t *testing.T) {
	config := Config{
		HeadMax: 4 << 10, BodyMax: 1 << 20, HeadTimeout: time.Minute, IdleTimeout: time.Hour, StreamTimeout: time.Minute,
		Connections: 100, Handler: okHandler{}, Logger: slog.New(slog.DiscardHandler),
	}
	server, dial := serveTLS(t, config)
	count := func() int {
		server.mu.Lock()
		defer server.mu.Unlock()
		return len(server.http2.servers)
	}
	// disconnect closes a client's connection and waits until want servers are left.
	disconnect := func(client http2Client, want int) {
		t.Helper()
		wait.NoError(t, func() error {
			client.transport.CloseIdleConnections()
			if clients, servers := server.Clients(), count(); clients > want-1 || servers != want {
				return fmt.Errorf("there are %d clients and %d servers, want %d servers", clients, servers, want)
			}
			return nil
		})
	}
	first := dial()
	first.get(t)
	for range 10 {
		config.IdleTimeout += time.Minute
		server.Reload(config)
		later := dial()
		later.get(t)
		disconnect(later, 2) // those of the first connection and of the current settings
	}
	first.get(t)
	disconnect(first, 1)
}

// http2Client is a client with its own connection in HTTP/2.
type http2Client struct {
	url       string
	transport *http.Transport
}

// serveTLS starts a server with TLS that runs until the test ends.
func serveTLS(t *testing.T, config Config) (server *Server, dial func() http2Client) {
	t.Helper()
	example := httptest.NewTLSServer(http.NotFoundHandler()) // for its certificate
	example.Close()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server = Serve(tls.NewListener(listener, &tls.Config{Certificates: example.TLS.Certificates, NextProtos: []string{"h2"}}), config)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), wait.Limit)
		defer cancel()
		if err := server.Drain(ctx); err != nil {
			t.Error(err)
		}
	})
	return server, func() http2Client {
		transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, Protocols: new(http.Protocols)}
		transport.Protocols.SetHTTP2(true)
		return http2Client{url: "https://" + listener.Addr().String() + "/", transport: transport}
	}
}

func (c http2Client) get(t *testing.T) {
	t.Helper()
	response, err := (&http.Client{Transport: c.transport, Timeout: wait.Limit}).Get(c.url)
	if err != nil {
		t.Fatal(err)
	}
	body, err := io.ReadAll(response.Body)
	_ = response.Body.Close()
	if err != nil || response.ProtoMajor != 2 || string(body) != "ok" {
		t.Errorf("got %s %q: %v", response.Proto, body, err)
	}
}
