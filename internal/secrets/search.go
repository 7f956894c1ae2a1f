package secrets

import (
	"bytes"
	"crypto/ecdh"
	"crypto/ecdsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"io"
	"iter"
	"regexp"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
)

const (
	chunkSize = 1 << 20
	// overlap is how many bytes of a chunk are searched again with the next one. It is more than a secret or a certificate has.
	overlap = 16 << 10
	// signatureMax is how many bytes after the beginning of a signature its pattern sees.
	signatureMax = 256
)

const privateKey = "the private key of a cluster's CA or certificate"

// signatures are the secrets that a fixed text precedes.
var signatures = []struct {
	text string
	rest *regexp.Regexp
	what string
}{
	{"stead-archive-key-1-", regexp.MustCompile(`^[0-9a-f]{80}`), "an archive's key"},
	{api.HashSipHash24, regexp.MustCompile(`(?s)^.{1,32}hash_key.{1,8}[0-9a-f]{32}`), "a cluster's hash key, as snapshots, backups and data directories do"},
	{`{"owner":"`, regexp.MustCompile(`^[0-9a-f]{64}","secret":"[0-9a-f]{64}"`), "a key's secret, as exports and backups do"},
}

// scalarPrefix precedes the 32 bytes of a private key in DER (RFC 5915), which PKCS #8 wraps.
var scalarPrefix = []byte{2, 1, 1, 4, Size}

// pemFiller is what may stand between the digits of a PEM block, also in YAML or in a string of JSON.
var pemFiller = strings.NewReplacer(`\n`, "", `\r`, "", `\`, "", "\n", "", "\r", "", " ", "", "\t", "")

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
		if kept == 0 && (bytes.HasPrefix(trim(chunk), []byte(CredentialsHeading)) || err != nil && len(f.known) > 0 && f.known[digestOf(chunk)]) {
			return &Found{File: name, What: "a copy of one of the cluster's secret files"}
		}
		if what := f.search(name, chunk); what != "" {
			return &Found{File: name, What: what}
		}
		if err != nil {
			return nil
		}
	}
}

// trim removes a byte-order mark, and white space around a text.
func trim(text []byte) []byte {
	for len(text) > 0 && text[0] >= 0xbb {
		text = text[1:]
	}
	return bytes.TrimSpace(text)
}

// digestOf is the same for a text with other line ends.
func digestOf(text []byte) string {
	sum := sha256.Sum256(bytes.ReplaceAll(trim(text), []byte("\r"), nil))
	return string(sum[:])
}

// search returns what secret a chunk of a file has, or "".
func (f *Finder) search(name string, chunk []byte) (what string) {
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
			block, _ := base64.StdEncoding.DecodeString(pemFiller.Replace(string(parts[1]))) // what it has decoded may suffice
			blocks = append(blocks, block)
		}
	}
	for _, block := range blocks {
		if f.noteCertificate(block); f.searchKeys(name, block) {
			return privateKey
		}
	}
	for value := range hexValues(chunk) {
		if f.isSecret(value) {
			return "a seal key or a key's secret"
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
	isAuthority := c.MaxPathLenZero && len(c.Subject.Names) == 1 && c.NotAfter.Sub(c.NotBefore)%(24*time.Hour) == 5*time.Minute // pki's skew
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

var isHex = func() (table [256]bool) {
	for _, c := range "0123456789abcdefABCDEF" {
		table[c] = true
	}
	return table
}()

// hexValues returns the values of the runs of exactly 64 hex digits. In most data it reads one byte in 64.
func hexValues(data []byte) iter.Seq[[]byte] {
	const digits = 2 * Size
	return func(yield func([]byte) bool) {
		for at := digits - 1; at < len(data); at += digits {
			if !isHex[data[at]] {
				continue
			}
			begin := at
			for begin > 0 && isHex[data[begin-1]] {
				begin--
			}
			for at < len(data) && isHex[data[at]] {
				at++
			}
			if at-begin == digits {
				if value, _ := hex.AppendDecode(nil, data[begin:at]); !yield(value) {
					return
				}
			}
		}
	}
}
