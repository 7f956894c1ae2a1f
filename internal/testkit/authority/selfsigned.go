package authority

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"testing"
	"time"
)

// SelfSigned returns a certificate of 90 days for hosts, of which some time is left, and its key. Both are in PEM.
func SelfSigned(t testing.TB, left time.Duration, hosts ...string) (certificate, key []byte) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	end := time.Now().Add(left)
	template := &x509.Certificate{DNSNames: hosts, NotBefore: end.AddDate(0, 0, -90), NotAfter: end}
	certificate, errSign := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	key, errKey := x509.MarshalPKCS8PrivateKey(private)
	if err := errors.Join(errSign, errKey); err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
}
