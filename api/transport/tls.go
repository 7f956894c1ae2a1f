package transport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/internal/durable"
)

// Files has the names of PEM files: this process's certificate, its key, and the certificate of the cluster's CA. A client that
// uses a token instead of a certificate has only the CA.
type Files struct{ Cert, Key, CA string }

// TLS has this process's certificate and the cluster's CA. Their files can be replaced at any time; new connections then use the
// new content.
type TLS struct {
	files  Files
	logger *slog.Logger
	loaded *durable.Reloading[keyMaterial]

	renewable bool                     // the certificate may have expired when it is loaded
	keptAt    string                   // the file for renewed certificates, if any
	renewed   atomic.Pointer[[]byte]   // the last renewed chain, in PEM format
	members   atomic.Pointer[[]string] // see SetMembers
}

// keyMaterial is the content of the files.
type keyMaterial struct {
	certificate *tls.Certificate    // nil if there is only a CA
	chain       []*x509.Certificate // from the certificate to the CA
	identity    Identity            // of the certificate
	validity    Validity
	authorities *x509.CertPool
	renewed     atomic.Pointer[keyMaterial] // the same with a renewed certificate, if any
}

// LoadTLS loads the files. It logs when they are replaced, and when the new ones are invalid. A new certificate must have the
// same identity.
func LoadTLS(files Files, logger *slog.Logger) (*TLS, error) {
	return (&TLS{files: files, logger: logger}).load()
}

func (t *TLS) load() (_ *TLS, err error) {
	paths := []string{t.files.CA}
	if t.files.Cert != "" || t.files.Key != "" {
		paths = append(paths, t.files.Cert, t.files.Key)
	}
	t.loaded, err = durable.NewReloading(paths, t.read, func(err error) {
		if err != nil {
			t.logger.Warn("the new TLS files are invalid; the previous ones stay in use", "error", err)
			return
		}
		t.logger.Info("using the new TLS files")
	})
	if err != nil {
		return nil, err
	}
	return t, nil
}

// read reads the files. An expired certificate never replaces a valid one.
func (t *TLS) read() (*keyMaterial, error) {
	fresh, err := readMaterial(t.files)
	if err != nil || fresh.certificate == nil {
		return fresh, err
	}
	if chain := t.renewed.Load(); chain != nil {
		renewed, _ := fresh.with(*chain) // nil if it is damaged, or of earlier files
		fresh.renewed.Store(renewed)
	}
	isFirst, ends := t.loaded == nil, fresh.newest().validity.Ends
	switch {
	case !isFirst && fresh.identity != t.Identity():
		return nil, fmt.Errorf("the new certificate is for %s, not for %s", fresh.identity, t.Identity())
	case time.Now().After(ends) && (!t.renewable || !isFirst && time.Now().Before(t.Expires())):
		return nil, fmt.Errorf("cannot use the certificate %s: it or its CA has expired at %s", t.files.Cert, ends.Format(time.RFC3339))
	}
	return fresh, nil
}

// current returns what new connections use.
func (t *TLS) current() *keyMaterial { return t.loaded.Get().newest() }

func (m *keyMaterial) newest() *keyMaterial {
	if renewed := m.renewed.Load(); renewed != nil {
		return renewed
	}
	return m
}

func readMaterial(files Files) (*keyMaterial, error) {
	authorities, err := readAuthorities(files.CA)
	if err != nil {
		return nil, err
	}
	m := &keyMaterial{authorities: authorities}
	if files.Cert == "" && files.Key == "" {
		return m, nil
	}
	pair, err := readCertificate(files.Cert, files.Key)
	if err != nil {
		return nil, fmt.Errorf("cannot load the certificate %s: %w", files.Cert, err)
	}
	if err := m.setCertificate(pair); err != nil {
		return nil, fmt.Errorf("cannot use the certificate %s: %w", files.Cert, err)
	}
	return m, nil
}

// setCertificate verifies this process's certificate, which may have expired.
func (m *keyMaterial) setCertificate(pair tls.Certificate) (err error) {
	if m.identity, err = CertificateIdentity(pair.Leaf); err != nil {
		return err
	}
	if m.chain, err = m.verifyExpired(chainOf(pair), x509.ExtKeyUsageClientAuth); err != nil {
		return err
	}
	m.certificate, m.validity = &pair, validityOf(m.chain)
	return nil
}

func readAuthorities(path string) (*x509.CertPool, error) {
	content, err := readPEM(path)
	if err != nil {
		return nil, fmt.Errorf("cannot load the CA: %w", err)
	}
	authorities := x509.NewCertPool()
	if !authorities.AppendCertsFromPEM(content) {
		return nil, fmt.Errorf("cannot load the CA: %s has no certificate in PEM format", path)
	}
	return authorities, nil
}

// chainOf returns a certificate, followed by those between it and the CA.
func chainOf(pair tls.Certificate) []*x509.Certificate {
	chain := []*x509.Certificate{pair.Leaf}
	for _, raw := range pair.Certificate[1:] {
		if certificate, err := x509.ParseCertificate(raw); err == nil {
			chain = append(chain, certificate)
		}
	}
	return chain
}

// verify checks a chain up to the CA, and returns it with the CA that lasts longest. It does not check host names: the identity is in
// the subject, and addresses change.
func (m *keyMaterial) verify(chain []*x509.Certificate, usage x509.ExtKeyUsage, at time.Time) ([]*x509.Certificate, error) {
	intermediates := x509.NewCertPool()
	for _, certificate := range chain[1:] {
		intermediates.AddCert(certificate)
	}
	chains, err := chain[0].Verify(x509.VerifyOptions{
		Roots: m.authorities, Intermediates: intermediates, KeyUsages: []x509.ExtKeyUsage{usage}, CurrentTime: at,
	})
	if err != nil {
		return nil, err
	}
	return slices.MaxFunc(chains, func(a, b []*x509.Certificate) int { return a[len(a)-1].NotAfter.Compare(b[len(b)-1].NotAfter) }), nil
}

// Identity returns the identity in this process's certificate, or the zero value if it has none.
func (t *TLS) Identity() Identity { return t.loaded.Get().identity }

// Expires returns when this process's certificate or one of its chain expires, or the zero value if it has none.
func (t *TLS) Expires() time.Time { return t.Validity().Ends }

// ClientPolicy says which clients a listener accepts. The zero value accepts every certificate of the cluster's CA.
type ClientPolicy struct {
	// Role, if not empty, is the only role that is accepted.
	Role Role
	// Internal refuses [RoleClient], which may only use the service and read the ring.
	Internal bool
	// Optional accepts clients without a certificate, too. They authenticate with a token.
	Optional bool
	// OptionalWhile, if not nil, is asked in each handshake whether to act as with Optional.
	OptionalWhile interface{ AcceptsTokens() bool }
	// Renewal accepts [ProtocolRenewal], also with an expired certificate. The server must pass such connections to [TLS.ServeRenewal].
	Renewal bool
}

func (c ClientPolicy) isOptional() bool {
	return c.Optional || c.OptionalWhile != nil && c.OptionalWhile.AcceptsTokens()
}

var errOtherRole = errors.New("certificates with this role are not accepted here")

// serverConfig returns the configuration of a listener. Each handshake uses the current files. Sessions are not resumed, because a
// resumed session would not be verified with a new CA.
func (t *TLS) serverConfig(clients ClientPolicy) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			m := t.current()
			config := &tls.Config{
				MinVersion:             tls.VersionTLS13,
				Certificates:           []tls.Certificate{*m.certificate},
				ClientCAs:              m.authorities,
				ClientAuth:             tls.RequireAndVerifyClientCert,
				NextProtos:             []string{"http/1.1"},
				SessionTicketsDisabled: true,
				VerifyConnection:       clients.verify,
			}
			if clients.isOptional() {
				config.ClientAuth = tls.VerifyClientCertIfGiven
			}
			if clients.Renewal && slices.Contains(hello.SupportedProtos, ProtocolRenewal) {
				m.renewalConfig(config)
			}
			return config, nil
		},
	}
}

// verify checks the role of a client whose certificate is valid. It accepts clients without a certificate: the TLS configuration
// has rejected them if they need one.
func (c ClientPolicy) verify(state tls.ConnectionState) error {
	if len(state.PeerCertificates) == 0 {
		return nil
	}
	caller, err := CertificateIdentity(state.PeerCertificates[0])
	if err != nil {
		return err
	}
	if c.Role != "" && caller.Role != c.Role || c.Internal && caller.Role == RoleClient {
		return fmt.Errorf("%w: %s", errOtherRole, caller)
	}
	return nil
}

// clientConfig returns the configuration of a connection to a process whose identity passes a check.
func (t *TLS) clientConfig(check func(Identity) error) *tls.Config {
	m := t.current()
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		// This disables the check of the host name. VerifyConnection verifies the certificate instead.
		InsecureSkipVerify: true,
		VerifyConnection: func(state tls.ConnectionState) error {
			if _, err := m.verify(state.PeerCertificates, x509.ExtKeyUsageServerAuth, time.Now()); err != nil {
				return err
			}
			peer, err := CertificateIdentity(state.PeerCertificates[0])
			if err != nil {
				return err
			}
			return check(peer)
		},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			if m.certificate == nil {
				return &tls.Certificate{}, nil
			}
			return m.certificate, nil
		},
	}
}

// handshake returns a TLS connection with the expected peer. If that fails it closes the connection.
func (t *TLS) handshake(ctx context.Context, conn net.Conn, check func(Identity) error, protocols []string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, DialTimeout)
	defer cancel()
	config := t.clientConfig(check)
	config.NextProtos = protocols
	secured := tls.Client(conn, config)
	if err := secured.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: conn.RemoteAddr(), Err: fmt.Errorf("%w: %w", ErrDistrust, err)}
	}
	return secured, nil
}

// IsCertificateRejected reports whether an error means that the peer has rejected this process's certificate, or that it requires
// one. The peer has then not read any data.
func IsCertificateRejected(err error) bool {
	var operation *net.OpError
	if !errors.As(err, &operation) || operation.Op != "remote error" {
		return false
	}
	switch operation.Err.Error() {
	case "tls: bad certificate", "tls: unsupported certificate", "tls: revoked certificate", "tls: expired certificate",
		"tls: unknown certificate", "tls: unknown certificate authority", "tls: certificate required", "tls: access denied":
		return true
	}
	return false
}
