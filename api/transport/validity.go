package transport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"slices"
	"time"
)

// ExpiryNotice is how long before the end of a certificate an operator should hear of it, unless it is renewed.
const ExpiryNotice = 30 * 24 * time.Hour

// Validity says how long a certificate can be used.
type Validity struct {
	// Begins is when the certificate became valid.
	Begins time.Time
	// Ends is when the first certificate of its chain expires, which may be the CA's.
	Ends time.Time
	// Overdue is when waiting for a renewal is no longer enough: after three quarters of its life, or ExpiryNotice before a CA of its
	// chain expires.
	Overdue time.Time
}

// validityOf returns the validity of a verified chain.
func validityOf(chain []*x509.Certificate) Validity {
	v := Validity{Begins: chain[0].NotBefore, Ends: chain[0].NotAfter, Overdue: chain[0].NotAfter.Add(-lifeOf(chain[0]) / 4)}
	for _, authority := range chain[1:] {
		v.Ends, v.Overdue = earlier(v.Ends, authority.NotAfter), earlier(v.Overdue, authority.NotAfter.Add(-ExpiryNotice))
	}
	return v
}

func lifeOf(c *x509.Certificate) time.Duration { return c.NotAfter.Sub(c.NotBefore) }

func earlier(a, b time.Time) time.Time { return slices.MinFunc([]time.Time{a, b}, time.Time.Compare) }

// verifyExpired is like verify, but accepts a chain that was valid until one of its certificates expired.
func (m *keyMaterial) verifyExpired(chain []*x509.Certificate, usage x509.ExtKeyUsage) ([]*x509.Certificate, error) {
	verified, err := m.verify(chain, usage, time.Now())
	if err != nil && time.Now().After(chain[0].NotBefore) {
		for _, at := range []time.Time{earlier(chain[0].NotAfter, time.Now()), chain[0].NotBefore} {
			if verified, failed := m.verify(chain, usage, at); failed == nil {
				return verified, nil
			}
		}
	}
	return verified, err
}

// Validity returns that of this process's certificate, or the zero value if it has none.
func (t *TLS) Validity() Validity { return t.current().validity }

// errInspected ends a handshake when the server has shown its certificate.
var errInspected = errors.New("only the certificate was needed")

// Inspect returns the validity of the certificate of a connection's server, also if it has expired. The connection is useless
// afterwards.
func (t *TLS) Inspect(ctx context.Context, conn net.Conn) (v Validity, err error) {
	config := t.clientConfig(nil)
	config.VerifyConnection = func(state tls.ConnectionState) error {
		chain, err := t.current().verifyExpired(state.PeerCertificates, x509.ExtKeyUsageServerAuth)
		if err != nil {
			return err
		}
		v = validityOf(chain)
		return errInspected
	}
	if err = tls.Client(conn, config).HandshakeContext(ctx); errors.Is(err, errInspected) {
		return v, nil
	}
	return v, err
}
