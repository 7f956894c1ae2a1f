package transport_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/pki"
	"github.com/stead-io/stead/internal/testkit/authority"
	"github.com/stead-io/stead/tests/wait"
)

var silent = slog.New(slog.DiscardHandler)

func load(t *testing.T, files transport.Files) *transport.TLS {
	t.Helper()
	loaded, err := transport.LoadTLS(files, silent)
	if err != nil {
		t.Fatal(err)
	}
	return loaded
}

// listen opens a listener that sends each accepted client its identity.
func listen(t *testing.T, security transport.Security, callers transport.ClientPolicy) string {
	t.Helper()
	listener, err := security.ListenFor("127.0.0.1:0", callers)
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	t.Cleanup(func() { _ = listener.Close(); <-done })
	go func() {
		defer close(done)
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			_ = conn.SetDeadline(time.Now().Add(wait.Limit))
			secured := conn.(*tls.Conn)
			if secured.Handshake() == nil {
				state := secured.ConnectionState()
				caller, _ := transport.PeerIdentity(&state)
				_, _ = io.WriteString(conn, "hello "+caller.String())
			}
			_ = conn.Close()
		}
	}()
	return listener.Addr().String()
}

// connect connects and returns what the listener sends.
func connect(t *testing.T, security transport.Security, address string, expected transport.Identity) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), wait.Limit)
	defer cancel()
	conn, err := security.Dial(ctx, address, expected)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(wait.Limit))
	said, err := io.ReadAll(conn)
	return string(said), err
}

func TestDialWrapperIsBelowTLS(t *testing.T) {
	ours := authority.New(t)
	address := listen(t, ours.Security(transport.RoleNode, "n1"), transport.ClientPolicy{})
	var below net.Conn
	client := ours.Security(transport.RoleProxy, "p1")
	client.DialWrapper = new(transport.ConnWrapper(func(conn net.Conn) net.Conn {
		below = &struct{ net.Conn }{conn}
		return below
	}))
	conn, err := client.Dial(t.Context(), address, transport.Identity{Role: transport.RoleNode})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if got := conn.(*tls.Conn).NetConn(); got != below {
		t.Errorf("TLS runs over a %T", got)
	}
}

func TestMutualAuthentication(t *testing.T) {
	ours, theirs := authority.New(t), authority.New(t)
	server := ours.Security(transport.RoleNode, "n1")
	everyNode := listen(t, server, transport.ClientPolicy{})
	members := listen(t, ours.Security(transport.RoleMember, "c1"), transport.ClientPolicy{Role: transport.RoleMember})
	tokens := listen(t, server, transport.ClientPolicy{Optional: true})
	node, member := transport.Identity{Role: transport.RoleNode, Name: "n1"}, transport.Identity{Role: transport.RoleMember}
	alone := ours.Files(transport.RoleReader, "r")
	alone.Cert, alone.Key = "", ""
	caOnly := transport.Security{TLS: load(t, alone)}

	f := func(client transport.Security, address string, expected transport.Identity, want string) {
		t.Helper()
		said, err := connect(t, client, address, expected)
		switch {
		case err != nil && transport.IsCertificateRejected(err):
			said = "refused"
		case errors.Is(err, transport.ErrImpostor):
			said = "impostor"
		case errors.Is(err, transport.ErrDistrust):
			said = "distrust"
		case err != nil:
			t.Fatal(err)
		}
		if said != want {
			t.Errorf("%q, want %q (%v)", said, want, err)
		}
	}
	f(ours.Security(transport.RoleProxy, "p1"), everyNode, node, "hello proxy p1")
	f(ours.Security(transport.RoleProxy, "p1"), everyNode, transport.Identity{Role: transport.RoleNode, Name: "n2"}, "impostor")
	f(ours.Security(transport.RoleProxy, "p1"), everyNode, member, "impostor")
	f(ours.Security(transport.RoleMember, "c2"), members, member, "hello member c2")
	f(ours.Security(transport.RoleNode, "n1"), members, member, "refused")
	f(ours.Security(transport.RoleOperator, "ann"), members, member, "refused")
	f(theirs.Security(transport.RoleMember, "c2"), members, member, "distrust")
	f(caOnly, everyNode, node, "refused")
	f(caOnly, tokens, node, "hello ")
	f(ours.Security(transport.RoleReader, "bob"), tokens, node, "hello reader bob")

	// A client that does not verify the server, without a certificate or with one of another CA.
	stranger := theirs.Files(transport.RoleMember, "c2")
	address := members
	pair, err := tls.LoadX509KeyPair(stranger.Cert, stranger.Key)
	if err != nil {
		t.Fatal(err)
	}
	for _, certificates := range [][]tls.Certificate{nil, {pair}} {
		conn, err := tls.Dial("tcp", address, &tls.Config{InsecureSkipVerify: true, Certificates: certificates})
		if err == nil {
			_, err = io.ReadAll(conn)
			_ = conn.Close()
		}
		if !transport.IsCertificateRejected(err) {
			t.Errorf("without a certificate of the cluster's CA: %v", err)
		}
	}
	old, err := tls.Dial("tcp", address, &tls.Config{InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12})
	if err == nil {
		_ = old.Close()
		t.Error("TLS 1.2 was accepted")
	}
}

func TestInvalidFiles(t *testing.T) {
	ours, theirs := authority.New(t), authority.New(t)
	good, other := ours.Files(transport.RoleNode, "n1"), theirs.Files(transport.RoleNode, "n1")
	past, err := pki.Issue(ours.Dir, t.TempDir(), pki.Request{Role: transport.RoleNode, Name: "old", Days: 1}, time.Now().Add(-10*24*time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	f := func(files transport.Files, want string) {
		t.Helper()
		if _, err := transport.LoadTLS(files, silent); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	f(transport.Files(past), "expired")
	f(transport.Files{Cert: good.Cert, Key: good.Key, CA: other.CA}, "unknown authority")
	f(transport.Files{Cert: good.Cert, Key: other.Key, CA: good.CA}, "private key does not match")
	f(transport.Files{Cert: good.Cert, Key: good.Key, CA: good.Key}, "no certificate in PEM")
	f(transport.Files{Cert: good.Cert, Key: good.Key}, "cannot load the CA")
	f(transport.Files{Cert: good.CA, Key: good.Key, CA: good.CA}, "cannot load the certificate")

	security := transport.Security{TLS: load(t, good)}
	if err := security.CheckIdentity(transport.Identity{Role: transport.RoleNode, Name: "n2"}); !errors.Is(err, transport.ErrImpostor) {
		t.Errorf("a certificate with another identity: %v", err)
	}
	shared := transport.Security{TLS: load(t, ours.Files(transport.RoleProxy, transport.AnyName))}
	if err := shared.CheckIdentity(transport.Identity{Role: transport.RoleProxy, Name: "p7"}); err != nil {
		t.Errorf("a certificate for all proxies: %v", err)
	}
	if err := shared.CheckIdentity(transport.Identity{Role: transport.RoleNode, Name: "n1"}); !errors.Is(err, transport.ErrImpostor) {
		t.Errorf("a node with a certificate for all proxies: %v", err)
	}
	if err := security.Check("0.0.0.0:0"); err != nil {
		t.Errorf("with TLS, beyond loopback: %v", err)
	}
	if err := (transport.Security{TLS: load(t, transport.Files{CA: good.CA})}).Check("127.0.0.1:0"); !errors.Is(err, transport.ErrNoCertificate) {
		t.Errorf("with a CA alone: %v", err)
	}
}

// copyFiles replaces a set of files with another.
func copyFiles(t *testing.T, from, to transport.Files) {
	t.Helper()
	for _, pair := range [][2]string{{from.Cert, to.Cert}, {from.Key, to.Key}, {from.CA, to.CA}} {
		content, err := os.ReadFile(pair[0])
		if err == nil {
			err = os.WriteFile(pair[1]+".new", content, 0o600)
		}
		if err == nil {
			err = os.Rename(pair[1]+".new", pair[1])
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// TestReplacedFilesAreUsed: a certificate of another CA is rejected until the listener's files are replaced. Files with another
// identity are never used.
func TestReplacedFilesAreUsed(t *testing.T) {
	before, after := authority.New(t), authority.New(t)
	dir := t.TempDir()
	files := transport.Files{Cert: filepath.Join(dir, "c"), Key: filepath.Join(dir, "k"), CA: filepath.Join(dir, "ca")}
	copyFiles(t, before.Files(transport.RoleNode, "n1"), files)
	var log logBuffer
	loaded, err := transport.LoadTLS(files, slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	address := listen(t, transport.Security{TLS: loaded}, transport.ClientPolicy{})
	client := after.Security(transport.RoleProxy, "p1")
	expected := transport.Identity{Role: transport.RoleNode, Name: "n1"}

	if _, err := connect(t, client, address, expected); !errors.Is(err, transport.ErrDistrust) {
		t.Fatalf("before: %v", err)
	}
	await := func(what string, reached func(said string, err error) bool) {
		t.Helper()
		wait.NoError(t, func() error {
			if said, err := connect(t, client, address, expected); !reached(said, err) {
				return fmt.Errorf("%s: %q, %v", what, said, err)
			}
			return nil
		})
	}
	copyFiles(t, after.Files(transport.RoleNode, "n2"), files)
	await("files with another identity", func(_ string, err error) bool {
		return errors.Is(err, transport.ErrDistrust) && strings.Contains(log.String(), "previous ones stay in use")
	})
	copyFiles(t, after.Files(transport.RoleNode, "n1"), files)
	await("files with its own identity", func(said string, err error) bool { return err == nil && said == "hello proxy p1" })
}

// logBuffer collects log lines.
type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// TestTwoAuthorities: while a cluster changes its CA, the files have both, and certificates of both are accepted.
func TestTwoAuthorities(t *testing.T) {
	before, after := authority.New(t), authority.New(t)
	bundle := filepath.Join(t.TempDir(), "both.pem")
	var both []byte
	for _, a := range []authority.Authority{before, after} {
		content, err := os.ReadFile(filepath.Join(a.Dir, pki.CAName))
		if err != nil {
			t.Fatal(err)
		}
		both = append(both, content...)
	}
	if err := os.WriteFile(bundle, both, 0o600); err != nil {
		t.Fatal(err)
	}
	with := func(files transport.Files) transport.Security {
		files.CA = bundle
		return transport.Security{TLS: load(t, files)}
	}
	address := listen(t, with(before.Files(transport.RoleNode, "n1")), transport.ClientPolicy{})
	said, err := connect(t, with(after.Files(transport.RoleProxy, "p1")), address, transport.Identity{Role: transport.RoleNode, Name: "n1"})
	if err != nil || said != "hello proxy p1" {
		t.Errorf("%q, %v", said, err)
	}
}

func TestUnencryptedURLIsRejected(t *testing.T) {
	ours := authority.New(t)
	via := ours.Security(transport.RoleProxy, "p1").Transport(transport.Identity{Role: transport.RoleMember})
	if _, err := via.DialContext(t.Context(), "tcp", "127.0.0.1:1"); err == nil || errors.As(err, new(*net.OpError)) {
		t.Errorf("http:// with TLS: %v", err)
	}
}
