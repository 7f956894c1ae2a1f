// Package authority is a CA for tests. Tests with real processes use the CA of tests/cluster instead.
package authority

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/pki"
)

// days is the validity of the CA and age how long ago it was made, so that tests can issue expired certificates.
const (
	days = 30
	age  = 20 * 24 * time.Hour
)

// Authority issues certificates into directories of the test.
type Authority struct {
	Dir string
	t   testing.TB
}

// New makes a CA.
func New(t testing.TB) Authority {
	t.Helper()
	a := Authority{t.TempDir(), t}
	if err := pki.Init(a.Dir, "test", days, time.Now().Add(-age)); err != nil {
		t.Fatal(err)
	}
	return a
}

// Files issues a certificate for a role and name, valid for a day. The name of a node can be SERVICE/ID.
func (a Authority) Files(role transport.Role, name string) transport.Files {
	a.t.Helper()
	who := transport.NewIdentity(role, name)
	issued, err := pki.Issue(a.Dir, a.t.TempDir(), pki.Request{Role: role, Name: who.Name, Service: who.Service, Days: 1}, time.Now())
	if err != nil {
		a.t.Fatal(err)
	}
	return transport.Files(issued)
}

// Security returns the TLS configuration with such a certificate.
func (a Authority) Security(role transport.Role, name string) transport.Security {
	a.t.Helper()
	loaded, err := transport.LoadTLS(a.Files(role, name), slog.New(slog.DiscardHandler))
	if err != nil {
		a.t.Fatal(err)
	}
	return transport.Security{TLS: loaded}
}

// Redate replaces a certificate of the CA in dir with one that has another life.
func Redate(t testing.TB, dir string, files transport.Files, begins time.Time, life time.Duration) {
	t.Helper()
	ca, errCA := tls.LoadX509KeyPair(filepath.Join(dir, pki.CAName), filepath.Join(dir, pki.CAKeyName))
	old, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	if err = errors.Join(errCA, err); err != nil {
		t.Fatal(err)
	}
	old.Leaf.NotBefore, old.Leaf.NotAfter = begins, begins.Add(life)
	raw, err := x509.CreateCertificate(rand.Reader, old.Leaf, ca.Leaf, old.Leaf.PublicKey, ca.PrivateKey)
	if err = errors.Join(err, os.WriteFile(files.Cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: raw}), 0o600)); err != nil {
		t.Fatal(err)
	}
}
