package domains

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
)

// breakLines separates files in PEM that were joined without a line break.
func breakLines(text []byte) []byte {
	return bytes.ReplaceAll(text, []byte("-----BEGIN "), []byte("\n-----BEGIN "))
}

// isDamaged reports whether a reader of PEM would skip a certificate.
func isDamaged(text []byte) bool {
	unread := bytes.Count(text, []byte("BEGIN CERTIFICATE-"))
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			unread--
		}
	}
	return unread != 0
}

// checkServes returns an error if clients would refuse a certificate for a host, whichever CAs they trust.
func checkServes(leaf *x509.Certificate, issuers []*x509.Certificate, host string) error {
	byRSA, isRSA := leaf.PublicKey.(*rsa.PublicKey)
	byCurve, isCurve := leaf.PublicKey.(*ecdsa.PublicKey)
	if isRSA && byRSA.N.BitLen() < 2048 || isCurve && byCurve.Params().BitSize < 256 {
		return errors.New("its key is too short: RSA needs 2048 bits, and ECDSA 256")
	}
	hasSigned := func(c *x509.Certificate) bool {
		return c.CheckSignature(leaf.SignatureAlgorithm, leaf.RawTBSCertificate, leaf.Signature) == nil
	}
	mayBeByRoot := len(issuers) == 0 && len(leaf.IssuingCertificateURL) == 0 // public CAs sign with an intermediate, and name it there
	if !mayBeByRoot && !hasSigned(leaf) && !slices.ContainsFunc(issuers, hasSigned) {
		return fmt.Errorf("the certificate of its issuer %q must follow it, as in fullchain.pem", api.Truncate(leaf.Issuer.CommonName))
	}
	options := x509.VerifyOptions{DNSName: host, Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
	var whole [][]byte
	for _, c := range append([]*x509.Certificate{leaf}, issuers...) {
		isParent := func(other *x509.Certificate) bool { return bytes.Equal(other.RawSubject, c.RawIssuer) }
		if isParent(c) || !slices.ContainsFunc(issuers, isParent) { // the chain ends here; only clients know whether they trust it
			options.Roots.AddCert(c)
		}
		whole = append(whole, c.Raw)
		options.Intermediates.AddCert(c)
	}
	options.CurrentTime = PeriodOf(whole).NotBefore
	if err := CheckPeriods(whole, options.CurrentTime); err != nil {
		return err
	}
	_, err := leaf.Verify(options)
	return err
}

// ClockSkewMax is how far in the future a certificate may begin.
const ClockSkewMax = time.Minute

// CheckPeriods names the first of some certificates in DER that is not valid at a time.
func CheckPeriods(certificates [][]byte, at time.Time) error {
	for _, der := range certificates {
		if c, err := x509.ParseCertificate(der); err == nil && (at.Add(ClockSkewMax).Before(c.NotBefore) || at.After(c.NotAfter)) {
			return fmt.Errorf("the certificate %q of its chain is valid only from %s to %s",
				api.Truncate(c.Subject.CommonName), c.NotBefore.Format(time.RFC3339), c.NotAfter.Format(time.RFC3339))
		}
	}
	return nil
}

// Period is the time in which all certificates of a chain are valid. It is zero for an empty chain.
type Period struct{ NotBefore, NotAfter time.Time }

// PeriodOf returns the period of certificates in DER.
func PeriodOf(certificates [][]byte) (p Period) {
	for _, der := range certificates {
		if c, err := x509.ParseCertificate(der); err == nil {
			p = p.within(c.NotBefore, c.NotAfter)
		}
	}
	return p
}

func (p Period) within(notBefore, notAfter time.Time) Period {
	if notBefore.After(p.NotBefore) {
		p.NotBefore = notBefore
	}
	if p.NotAfter.IsZero() || notAfter.Before(p.NotAfter) {
		p.NotAfter = notAfter
	}
	return p
}

// Narrow returns a certificate that is valid only within its chain's period. Members of level 12 have stored the period of the leaf.
func (p Period) Narrow(c *api.SealedCertificate) *api.SealedCertificate {
	if p = p.within(c.NotBefore, c.NotAfter); p.NotBefore.Equal(c.NotBefore) && p.NotAfter.Equal(c.NotAfter) {
		return c
	}
	narrowed := *c
	narrowed.NotBefore, narrowed.NotAfter = p.NotBefore, p.NotAfter
	return &narrowed
}
