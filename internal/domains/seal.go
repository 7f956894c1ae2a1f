package domains

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hkdf"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
)

// SealKeyBytes is the length of a seal key.
const SealKeyBytes = 32

// ChallengePath is where a CA asks a host for the response to a token (RFC 8555, section 8.3).
const ChallengePath = "/.well-known/acme-challenge/"

// Seal is what members and proxies derive from the seal key: the cipher for private keys, and the cluster's ACME account. So the
// account needs no state, and each proxy can respond to any challenge.
type Seal struct {
	id         string
	cipher     cipher.AEAD
	account    *ecdsa.PrivateKey
	thumbprint string // of account (RFC 7638)
}

// NewSeal returns nil if there is no key.
func NewSeal(key []byte) (*Seal, error) {
	if len(key) == 0 {
		return nil, nil
	}
	if len(key) != SealKeyBytes {
		return nil, fmt.Errorf("a seal key has %d bytes, not %d", SealKeyBytes, len(key))
	}
	derived, err := hkdf.Key(sha256.New, key, nil, "stead seal 1", 72) // stored certificates depend on this
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(derived[:32])
	if err != nil {
		return nil, err
	}
	s := &Seal{id: hex.EncodeToString(derived[64:])}
	if s.cipher, err = cipher.NewGCMWithRandomNonce(block); err != nil {
		return nil, err
	}
	if s.account, err = ecdsa.ParseRawPrivateKey(elliptic.P256(), derived[32:64]); err != nil {
		return nil, fmt.Errorf("cannot use this seal key, make another: %w", err) // one key in four billion
	}
	point, err := s.account.PublicKey.Bytes()
	if err != nil {
		return nil, err
	}
	encode := base64.RawURLEncoding.EncodeToString
	sum := sha256.Sum256(fmt.Appendf(nil, `{"crv":"P-256","kty":"EC","x":"%s","y":"%s"}`, encode(point[1:33]), encode(point[33:])))
	s.thumbprint = encode(sum[:])
	return s, nil
}

// ID identifies the seal key, and is no secret. It is "" for a nil Seal.
func (s *Seal) ID() string {
	if s == nil {
		return ""
	}
	return s.id
}

// Account returns the key of the ACME account.
func (s *Seal) Account() *ecdsa.PrivateKey { return s.account }

// ChallengeResponse returns the response to a token. It returns "" unless the token is in base64url, so that no markup is echoed.
func (s *Seal) ChallengeResponse(token string) string {
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	if token == "" || len(token) > 256 || strings.Trim(token, alphabet) != "" {
		return ""
	}
	return token + "." + s.thumbprint
}

// Certificate is a sealed certificate with its chain. Tables store each chain once.
type Certificate struct {
	api.SealedCertificate
	Intermediates [][]byte `json:"intermediates,omitempty"`
}

// Seal checks that a certificate fits its key and a host, and encrypts the key. Both are in PEM; the chain follows the certificate.
func (s *Seal) Seal(host string, certificate, key []byte) (*Certificate, error) {
	if bytes.Contains(key, []byte("ENCRYPTED")) {
		return nil, errors.New("its key has a password; remove that with: openssl pkey -in KEY")
	}
	if !bytes.Contains(key, []byte("PRIVATE KEY-")) {
		return nil, errors.New("its private key is missing: name the file with --cert-key")
	}
	pair, err := tls.X509KeyPair(certificate, key)
	if err != nil {
		return nil, fmt.Errorf("%w; the key must be that of the host's certificate, which must come first", err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	if err != nil {
		return nil, err
	}
	leaf, chain := pair.Leaf, slices.Concat(pair.Certificate[1:]...)
	if size := len(leaf.Raw) + len(chain) + len(private); size > api.CertificateBytesMax {
		return nil, fmt.Errorf("it has %d bytes with its chain and key; the maximum is %d", size, api.CertificateBytesMax)
	}
	issuers, err := x509.ParseCertificates(chain)
	if err != nil || bytes.Count(certificate, []byte("BEGIN CERTIFICATE-")) != len(pair.Certificate) {
		return nil, errors.New("a certificate in its chain is damaged, or lacks the line break before it")
	}
	if err := checkServes(leaf, issuers, host); err != nil {
		return nil, err
	}
	digest := sha256.Sum256(chain)
	return &Certificate{Intermediates: pair.Certificate[1:], SealedCertificate: api.SealedCertificate{
		Leaf: leaf.Raw, Chain: hex.EncodeToString(digest[:16]), SealedKey: s.cipher.Seal(nil, nil, private, leaf.Raw), Seal: s.id,
		NotBefore: leaf.NotBefore, NotAfter: leaf.NotAfter,
	}}, nil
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
	self := x509.NewCertPool()
	self.AddCert(leaf)
	_, err := leaf.Verify(x509.VerifyOptions{DNSName: host, Roots: self, CurrentTime: leaf.NotBefore})
	return err
}

// Open decrypts the key of a certificate.
func (s *Seal) Open(c Certificate) (*tls.Certificate, error) {
	private, err := s.cipher.Open(nil, nil, c.SealedKey, c.Leaf)
	if err != nil {
		return nil, fmt.Errorf("cannot open a certificate's key: %w", err)
	}
	key, err := x509.ParsePKCS8PrivateKey(private)
	if err != nil {
		return nil, fmt.Errorf("cannot read a certificate's key: %w", err)
	}
	return &tls.Certificate{Certificate: append([][]byte{c.Leaf}, c.Intermediates...), PrivateKey: key}, nil
}
