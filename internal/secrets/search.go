package secrets

import (
	"bytes"
	"crypto/ecdh"
	"crypto/ecdsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"io"
	"iter"
	"regexp"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/tokens"
)

const (
	chunkSize = 1 << 20
	// overlap is how many bytes of a chunk are searched again with the next one. It is more than a secret or a certificate has.
	overlap = 16 << 10
	// signatureMax is how many bytes after the beginning of a signature its pattern sees.
	signatureMax = 1024
)

const (
	privateKey  = "the private key of a cluster's CA or certificate"
	credentials = "the credentials of a cluster's bucket"
)

// bucketSecret finds the secret in a file with a bucket's credentials.
var bucketSecret = regexp.MustCompile(`(?i)aws_secret_access_key[ \t]*=[ \t"']*([\w/+=-]+)`)

// signatures are the secrets that a fixed text precedes.
var signatures = []struct {
	text string
	rest *regexp.Regexp
	what string
}{
	{"stead-archive-key-1-", regexp.MustCompile(`^[0-9a-f]{80}`), "an archive's key"},
	{tokens.SecretPrefix, regexp.MustCompile(`^[0-9a-f]{64}`), "a token of a cluster"},
	{CredentialsHeading, bucketSecret, credentials},
	{api.HashSipHash24, regexp.MustCompile(`(?s)^.{1,32}hash_key.{1,8}[0-9a-f]{32}`), "a cluster's hash key, as snapshots, backups and data directories do"},
	{`{"owner":"`, regexp.MustCompile(`^[0-9a-f]{64}","secret":"[0-9a-f]{64}"`), "a key's secret, as exports and backups do"},
}

// scalarPrefix precedes the 32 bytes of a private key in DER (RFC 5915), which PKCS #8 wraps.
var scalarPrefix = []byte{2, 1, 1, 4, Size}

// pemFiller is what may stand between the digits of a PEM block, also in YAML, in a comment, or in the strings of a program.
// A plus joins two strings only if no digit follows it.
var pemFiller = regexp.MustCompile(`\\[nr]|["']\s*\+[^A-Za-z0-9+/=]|[^A-Za-z0-9+/=]`)

// pemKey also matches a key in a string of JSON, but no program that only knows the heading.
var pemKey = regexp.MustCompile(`PRIVATE KEY-----(\s|\\[rn])+[A-Za-z0-9+/]{40}`)

func (f *Finder) searchFile(name string, file io.Reader) error {
	if f.buffer == nil {
		f.buffer = make([]byte, chunkSize)
	}
	isWide := false
	for kept := 0; ; kept = copy(f.buffer, f.buffer[chunkSize-overlap:]) {
		n, err := io.ReadFull(file, f.buffer[kept:])
		if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
			return err
		}
		chunk := f.buffer[:kept+n]
		if isWide = isWide || kept == 0 && (bytes.HasPrefix(chunk, []byte("\xff\xfe")) || bytes.HasPrefix(chunk, []byte("\xfe\xff"))); isWide {
			chunk = bytes.ReplaceAll(chunk, []byte{0}, nil) // UTF-16
		}
		if what := f.search(name, chunk); what != "" {
			return &Found{File: name, What: what}
		} else if bytes.Contains(chunk, []byte("PRIVATE KEY-----")) && pemKey.Match(chunk) {
			f.OtherKeys = slices.Compact(append(f.OtherKeys, name))
		}
		if err != nil {
			return nil
		}
	}
}

// search returns what secret a chunk of a file has, as it is or in base64, or "".
func (f *Finder) search(name string, chunk []byte) (what string) {
	if what = f.searchPlain(name, chunk); what != "" {
		return what
	}
	for run := range base64Digits.runs(chunk, base64.RawStdEncoding.EncodedLen(2*Size)) {
		for skipped := range 4 { // the run may begin with the end of a word
			decoded, _ := base64.RawStdEncoding.AppendDecode(nil, run[skipped:]) // what it has decoded may suffice
			if what = f.searchPlain(name, decoded); what != "" {
				return what
			}
		}
	}
	return ""
}

func (f *Finder) searchPlain(name string, chunk []byte) (what string) {
	for _, secret := range f.bucketSecrets {
		if bytes.Contains(chunk, secret) {
			return credentials
		}
	}
	for _, s := range signatures {
		for rest := range after(chunk, []byte(s.text)) {
			if s.rest.Match(rest[:min(len(rest), signatureMax)]) {
				return s.what
			}
		}
	}
	blocks := [][]byte{chunk}
	for rest := range after(chunk, []byte("-----BEGIN ")) {
		if parts := bytes.SplitN(rest[:min(len(rest), overlap)], []byte("-----"), 3); len(parts) == 3 {
			block, _ := base64.StdEncoding.DecodeString(string(pemFiller.ReplaceAll(parts[1], nil))) // what it has decoded may suffice
			blocks = append(blocks, block)
		}
	}
	for _, block := range blocks {
		if f.noteCertificate(block); f.searchKeys(name, block) {
			return privateKey
		}
	}
	for run := range hexDigits.runs(chunk, 2*Size) {
		for ; len(run) >= 2*Size && len(run) < 4*Size; run = run[1:] { // letters beside it may look like digits; longer runs are other data
			if value, _ := hex.AppendDecode(nil, run[:2*Size]); f.isSecret(value) {
				return "a seal key or a key's secret"
			}
		}
	}
	return ""
}

func (f *Finder) isSecret(value []byte) bool {
	if f.isLearning {
		f.known[string(value)] = true
		return false
	}
	return hasChecksum(value) || f.known[string(value)]
}

// searchKeys reports whether some DER has one of Stead's private keys. It notes the other keys.
func (f *Finder) searchKeys(name string, der []byte) bool {
	for rest := range after(der, scalarPrefix) {
		if len(rest) < Size {
			break
		}
		if f.isSecret(rest[:Size]) {
			return true
		}
		if key, err := ecdh.P256().NewPrivateKey(rest[:Size]); err == nil && !f.isLearning {
			f.keys[string(key.PublicKey().Bytes())] = name
		}
	}
	return false
}

// noteCertificate notes the public key of a certificate that has one of Stead's roles, or that stead pki init has made.
func (f *Finder) noteCertificate(der []byte) {
	c, err := x509.ParseCertificate(der)
	if err != nil {
		return
	}
	_, err = transport.CertificateIdentity(c)
	isAuthority := (c.MaxPathLenZero || c.MaxPathLen == 1) && len(c.Subject.Names) == 1 && c.NotAfter.Sub(c.NotBefore)%(24*time.Hour) == 5*time.Minute // pki's skew
	if public, is := c.PublicKey.(*ecdsa.PublicKey); is && (err == nil || isAuthority) {
		point, _ := public.Bytes() // the parser has checked it
		f.certified[string(point)] = true
	}
}

// after returns what follows each occurrence of a text.
func after(data, text []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for _, rest, has := bytes.Cut(data, text); has && yield(rest); {
			_, rest, has = bytes.Cut(rest, text)
		}
	}
}

type alphabet [256]bool

func alphabetOf(letters string) (a alphabet) {
	for _, c := range letters {
		a[c] = true
	}
	return a
}

var (
	hexDigits    = alphabetOf("0123456789abcdefABCDEF")
	base64Digits = alphabetOf("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/\r\n")
)

// runs returns the runs of at least some letters of the alphabet. In most data it reads only one byte in that many.
func (a *alphabet) runs(data []byte, lengthMin int) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for at := lengthMin - 1; at < len(data); at += lengthMin {
			if !a[data[at]] {
				continue
			}
			begin := at
			for begin > 0 && a[data[begin-1]] {
				begin--
			}
			for at < len(data) && a[data[at]] {
				at++
			}
			if at-begin >= lengthMin && !yield(data[begin:at]) {
				return
			}
		}
	}
}
