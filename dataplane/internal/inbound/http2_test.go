package inbound

import (
	"context"
	"crypto/tls"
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

// TestReloadHTTP2: a connection keeps the settings with which it began.
func TestReloadHTTP2(t *testing.T) {
	config := Config{
		HeadMax: 4 << 10, BodyMax: 1 << 20, HeadTimeout: time.Minute, IdleTimeout: time.Hour, StreamTimeout: time.Minute,
		Connections: 100, StreamsMax: 100, Handler: okHandler{}, Logger: slog.New(slog.DiscardHandler),
	}
	server, dial := serveTLS(t, config)
	first := dial()
	first.get(t)
	config.IdleTimeout = 50 * time.Millisecond
	server.Reload(config)
	dial().get(t)
	wait.For(t, "the end of the later connection", func() bool { return server.Clients() == 1 })
	first.get(t)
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
