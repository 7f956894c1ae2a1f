// Package acme runs Let's Encrypt's test CA, Pebble, and its DNS server in a test's process, on loopback. A test can set the CA's
// clock, and respond in its place.
package acme

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/letsencrypt/challtestsrv"
	"github.com/letsencrypt/pebble/v2/ca"
	"github.com/letsencrypt/pebble/v2/db"
	"github.com/letsencrypt/pebble/v2/va"
	"github.com/letsencrypt/pebble/v2/wfe"
	"github.com/miekg/dns"
)

// Beginnings of Pebble's paths.
const (
	OrderPath       = "/order-plz"
	ChallengePath   = "/chalZ/"
	FinalizePath    = "/finalize-order/"
	CertificatePath = "/certZ/"
)

// Life is how long certificates are valid.
const Life = 90 * 24 * time.Hour

// CA is a running CA. Like a real one, it refuses some nonces, and reuses some authorizations.
type CA struct {
	URL        string         // of its directory
	ServerFile string         // in PEM, verifies URL
	Server     *x509.CertPool // the same
	Roots      *x509.CertPool // verify what it issues
	DNS        *challtestsrv.ChallSrv
	Resolver   *net.Resolver // asks only DNS
	Store      *db.MemoryStore
	Orders     atomic.Int64 // that it has accepted

	ahead     atomic.Int64
	intercept atomic.Pointer[func(http.ResponseWriter, *http.Request) bool]
}

// Start starts a CA that sends its challenges to a port, and a DNS server without names. That has global state: a process runs one at a time.
func Start(t testing.TB, dnsAddress string, httpPort int) *CA {
	t.Helper()
	quiet := log.New(io.Discard, "", 0)
	c := &CA{Store: db.NewMemoryStore(), Server: x509.NewCertPool(), Roots: x509.NewCertPool()}
	c.startDNS(t, dnsAddress, quiet)
	if err := os.Setenv("PEBBLE_VA_NOSLEEP", "1"); err != nil {
		t.Fatal(err)
	}
	signer := ca.New(quiet, c.Store, "", "ecdsa", 0, 1, map[string]ca.Profile{"default": {ValidityPeriod: uint64(Life.Seconds())}})
	front := wfe.New(quiet, c.Store, va.New(quiet, httpPort, 0, true, dnsAddress, c.Store), signer, []string{"ca.test"}, true, false, 0, 0)
	server := httptest.NewTLSServer(c.wrap(front.Handler()))
	t.Cleanup(server.Close)
	c.URL, c.ServerFile = server.URL+wfe.DirectoryPath, filepath.Join(t.TempDir(), "server.pem")
	c.Server.AddCert(server.Certificate())
	c.Roots.AddCert(signer.GetRootCert(0).Cert)
	if err := os.WriteFile(c.ServerFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	return c
}

func (c *CA) startDNS(t testing.TB, address string, quiet *log.Logger) {
	var err error
	if c.DNS, err = challtestsrv.New(challtestsrv.Config{Log: quiet, DNSAddrs: []string{address}}); err != nil {
		t.Fatal(err)
	}
	c.DNS.SetDefaultDNSIPv4("")
	c.DNS.SetDefaultDNSIPv6("")
	tcp, errTCP := net.Listen("tcp", address)
	udp, errUDP := net.ListenPacket("udp", address)
	if err := errors.Join(errTCP, errUDP); err != nil {
		t.Fatal(err)
	}
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) { dns.DefaultServeMux.ServeDNS(asResolver{w}, query) })
	var serving sync.WaitGroup
	serving.Go(func() { _ = dns.ActivateAndServe(tcp, nil, handler) })
	serving.Go(func() { _ = dns.ActivateAndServe(nil, udp, handler) })
	t.Cleanup(func() {
		_, _ = tcp.Close(), udp.Close()
		serving.Wait()
	})
	c.Resolver = &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, address)
	}}
}

// asResolver marks responses as those of a resolver. Without that, Go takes an empty one for a failure.
type asResolver struct{ dns.ResponseWriter }

func (w asResolver) WriteMsg(response *dns.Msg) error {
	response.RecursionAvailable = true
	return w.ResponseWriter.WriteMsg(response)
}

func (c *CA) wrap(pebble http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if intercept := c.intercept.Load(); intercept != nil && *intercept != nil && (*intercept)(w, r) {
			return
		}
		if order := c.Store.GetOrderByID(strings.TrimPrefix(r.URL.Path, FinalizePath)); order != nil {
			order.Lock()
			order.NotBefore = c.Now().Format(time.RFC3339)
			order.Unlock()
		}
		if pebble.ServeHTTP(w, r); r.URL.Path == OrderPath && w.Header().Get("Location") != "" {
			c.Orders.Add(1)
		}
	}
}

// Now returns the time at which a new certificate would begin.
func (c *CA) Now() time.Time { return time.Now().Add(time.Duration(c.ahead.Load())) }

// Advance sets that clock forward.
func (c *CA) Advance(by time.Duration) { c.ahead.Add(int64(by)) }

// Intercept shows each request to a function, which reports whether it has responded. Nil ends that.
func (c *CA) Intercept(respond func(http.ResponseWriter, *http.Request) bool) {
	c.intercept.Store(&respond)
}
