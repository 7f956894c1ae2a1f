package dataplane

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/dataplane/internal/forward"
	"github.com/stead-io/stead/internal/testkit/authority"
	"github.com/stead-io/stead/tests/wait"
)

// serverCert is a certificate that a proxy shows to clients, in temporary files.
type serverCert struct {
	ca    authority.Authority
	files transport.Files
	roots *x509.CertPool
}

func newServerCert(t testing.TB) serverCert {
	t.Helper()
	ca := authority.New(t)
	s := serverCert{ca: ca, files: ca.Files(transport.RoleProxy, "first"), roots: x509.NewCertPool()}
	pem, err := os.ReadFile(s.files.CA)
	if err != nil || !s.roots.AppendCertsFromPEM(pem) {
		t.Fatal("no CA", err)
	}
	return s
}

// security returns an edit that makes a proxy use the certificate.
func (s serverCert) security(t testing.TB) func(*Config) {
	t.Helper()
	certificate, err := transport.LoadCertificate(s.files.Cert, s.files.Key, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return func(c *Config) { c.SecurityClients.Certificate = certificate }
}

// config returns the configuration of a client that trusts the CA. It does not check host names, because the test
// certificates have none.
func (s serverCert) config(protocols ...string) *tls.Config {
	return &tls.Config{
		InsecureSkipVerify: true, NextProtos: protocols,
		VerifyConnection: func(state tls.ConnectionState) error {
			_, err := state.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: s.roots, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}})
			return err
		},
	}
}

// dial connects a client with TLS.
func (s serverCert) dial(t testing.TB, proxy *Proxy, protocols ...string) *tls.Conn {
	t.Helper()
	secured := tls.Client(dial(t, proxy), s.config(protocols...))
	if err := secured.Handshake(); err != nil {
		t.Fatal(err)
	}
	return secured
}

// TestClientTLS checks requests in HTTP/1.1 over TLS, and what clients get that do not use TLS.
func TestClientTLS(t *testing.T) {
	t.Parallel()
	node, cert := startNode(t, resp(okResponse)), newServerCert(t)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())), cert.security(t), func(c *Config) { c.Trail = forward.NewForwardingConfig() })
	f := func(protocols ...string) {
		t.Helper()
		conn := cert.dial(t, proxy, protocols...)
		reader := bufio.NewReader(conn)
		for range 2 {
			_, _ = io.WriteString(conn, "POST /kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: 4\r\n\r\nbody")
			if response, body := readResponse(t, reader); response.StatusCode != 200 || body != "ok" {
				t.Errorf("got %v %q", response.Status, body)
			}
			if got := node.next(t); got.body != "body" || !strings.Contains(got.raw, "X-Forwarded-Proto: https\r\n") {
				t.Errorf("the node received %q", got.raw)
			}
		}
	}
	f()
	f("http/1.1")
	f("other", "http/1.1")

	if got, closed := talk(t, proxy, getA); !strings.HasPrefix(got, "HTTP/1.1 400 ") || !strings.Contains(got, "https") || !closed {
		t.Errorf("a client without TLS got %q, closed %v", got, closed)
	}
	if got, _ := talk(t, proxy, "\x00\x01nonsense"); strings.Contains(got, "HTTP") {
		t.Errorf("a client that speaks neither TLS nor HTTP got %q", got)
	}
	node.none(t)
	wait.For(t, "both failures to be counted", func() bool { return proxy.server.HandshakesFailed.Load() == 2 })
}

// TestClientTLSHandshakeTimeout checks that a client that never begins its handshake is disconnected and does not delay
// others, and that a connection over the limit is closed without a handshake.
func TestClientTLSHandshakeTimeout(t *testing.T) {
	node, cert := startNode(t, resp(okResponse)), newServerCert(t)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())), cert.security(t), func(c *Config) {
		c.HeadTimeout, c.Connections, c.IdleTimeout = wait.Limit, 2, wait.Limit
	})
	silent := dial(t, proxy)
	served := cert.dial(t, proxy)
	wait.For(t, "both clients to connect", func() bool { return proxy.server.Clients() == 2 })
	if got, err := io.ReadAll(dial(t, proxy)); len(got) > 0 {
		t.Errorf("a client over the limit got %q, %v", got, err)
	}
	_ = silent.Close()
	wait.For(t, "the silent client to go", func() bool { return proxy.server.Clients() == 1 })
	next := *proxy.settings.current()
	next.HeadTimeout = 100 * time.Millisecond
	if err := proxy.Reload(next); err != nil {
		t.Fatal(err)
	}
	silent = dial(t, proxy)
	if got, err := io.ReadAll(silent); len(got) > 0 || os.IsTimeout(err) {
		t.Errorf("a silent client got %q, %v", got, err)
	}
	_, _ = io.WriteString(served, getA)
	if response, _ := readResponse(t, bufio.NewReader(served)); response.StatusCode != http.StatusOK {
		t.Errorf("got %v", response.Status)
	}
}

func oneConnPerAddress(c *Config) { c.ConnectionsPerAddress, c.HeadTimeout = 1, wait.Limit }

// TestClientTLSConnectionsPerAddress checks that a client over the limit of its address gets a response over TLS.
func TestClientTLSConnectionsPerAddress(t *testing.T) {
	t.Parallel()
	node, cert := startNode(t, resp(okResponse)), newServerCert(t)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())), cert.security(t), oneConnPerAddress)
	cert.dial(t, proxy)
	response, body := readResponse(t, bufio.NewReader(cert.dial(t, proxy)))
	if response.StatusCode != http.StatusServiceUnavailable || !strings.Contains(body, "too_many_connections") {
		t.Errorf("got %v %q", response.Status, body)
	}
}

// TestClientCertificateReplaced checks that new connections get a replaced certificate, and that existing ones remain
// usable.
func TestClientCertificateReplaced(t *testing.T) {
	t.Parallel()
	node, cert := startNode(t, resp(okResponse)), newServerCert(t)
	proxy, _ := start(t, ringOf(t, 1, 1, up("n1", node.address())), cert.security(t))
	before := cert.dial(t, proxy)
	name := func(conn *tls.Conn) string { return conn.ConnectionState().PeerCertificates[0].Subject.CommonName }
	if got := name(before); got != "first" {
		t.Fatalf("the certificate is %q", got)
	}
	replace(t, cert.ca.Files(transport.RoleProxy, "second"), cert.files)
	wait.For(t, "the new certificate", func() bool {
		conn, err := tls.Dial("tcp", proxy.Addr(), cert.config())
		if err != nil {
			return false // only the key is replaced so far
		}
		defer conn.Close()
		return name(conn) == "second"
	})
	_, _ = io.WriteString(before, getA)
	if response, _ := readResponse(t, bufio.NewReader(before)); response.StatusCode != http.StatusOK {
		t.Errorf("the existing connection got %v", response.Status)
	}
}

// replace replaces certificate and key by others.
func replace(t *testing.T, with, files transport.Files) {
	t.Helper()
	for from, to := range map[string]string{with.Key: files.Key, with.Cert: files.Cert} {
		content, err := os.ReadFile(from)
		if err == nil {
			err = os.WriteFile(filepath.Join(filepath.Dir(to), "next"), content, 0o600)
		}
		if err == nil {
			err = os.Rename(filepath.Join(filepath.Dir(to), "next"), to)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}
