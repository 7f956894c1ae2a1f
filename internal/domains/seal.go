package domains

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hkdf"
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
	id      string
	cipher  cipher.AEAD
	secret  []byte // from which further keys are derived
	account *ecdsa.PrivateKey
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
	s := &Seal{id: hex.EncodeToString(derived[64:]), secret: derived[32:64]}
	if s.cipher, err = cipher.NewGCMWithRandomNonce(block); err != nil {
		return nil, err
	}
	if s.account, err = ecdsa.ParseRawPrivateKey(elliptic.P256(), s.secret); err != nil {
		return nil, fmt.Errorf("cannot use this seal key, make another: %w", err) // one key in four billion
	}
	return s, nil
}

// Key derives a private key from the seal key and a salt. It cannot be computed from only one of them.
func (s *Seal) Key(salt string) *ecdsa.PrivateKey {
	raw, _ := hkdf.Expand(sha256.New, s.secret, salt, 32) // fails only for other lengths
	raw[0] = raw[0]>>1 | 1                                // neither zero nor beyond the order of the curve
	key, _ := ecdsa.ParseRawPrivateKey(elliptic.P256(), raw)
	return key
}

// ForAccount returns the seal with the account of a number. The first has 0; the next replaces one that the CA has deactivated.
func (s *Seal) ForAccount(number int) *Seal {
	next := *s
	if number > 0 {
		next.account = s.Key(fmt.Sprint("account ", number))
	}
	return &next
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
	point, _ := s.account.PublicKey.Bytes() // the key is valid
	encode := base64.RawURLEncoding.EncodeToString
	thumbprint := sha256.Sum256(fmt.Appendf(nil, `{"crv":"P-256","kty":"EC","x":"%s","y":"%s"}`, encode(point[1:33]), encode(point[33:]))) // RFC 7638
	return token + "." + encode(thumbprint[:])
}

// Certificate is a sealed certificate with its chain. Tables store each chain once.
type Certificate struct {
	api.SealedCertificate
	Intermediates [][]byte `json:"intermediates,omitempty"`
}

// Whole returns the certificate, followed by its chain.
func (c Certificate) Whole() [][]byte { return append([][]byte{c.Leaf}, c.Intermediates...) }

// Seal checks that a certificate fits its key and a host, and encrypts the key. Both are in PEM; the chain follows the certificate.
func (s *Seal) Seal(host string, certificate, key []byte) (*Certificate, error) {
	if bytes.Contains(key, []byte("ENCRYPTED")) {
		return nil, errors.New("its key has a password; remove that with: openssl pkey -in KEY")
	}
	if !bytes.Contains(key, []byte("PRIVATE KEY-")) {
		return nil, errors.New("its private key is missing: name the file with --cert-key")
	}
	certificate, key = breakLines(certificate), breakLines(key)
	if isDamaged(certificate) {
		return nil, errors.New("a certificate in it is damaged")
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
	if err != nil {
		return nil, errors.New("a certificate in its chain is damaged")
	}
	if err := checkServes(leaf, issuers, host); err != nil {
		return nil, err
	}
	digest, period := sha256.Sum256(chain), PeriodOf(pair.Certificate)
	return &Certificate{Intermediates: pair.Certificate[1:], SealedCertificate: api.SealedCertificate{
		Leaf: leaf.Raw, Chain: hex.EncodeToString(digest[:16]), SealedKey: s.cipher.Seal(nil, nil, private, leaf.Raw), Seal: s.id,
		NotBefore: period.NotBefore, NotAfter: period.NotAfter,
	}}, nil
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
	leaf, err := x509.ParseCertificate(c.Leaf)
	if err != nil {
		return nil, fmt.Errorf("cannot read a certificate: %w", err)
	}
	return &tls.Certificate{Certificate: c.Whole(), PrivateKey: key, Leaf: leaf}, nil
}
