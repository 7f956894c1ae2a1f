// Package linktoken owns the tokens in the URLs of direct transfers: those that lead to a node, and those that lead back to a proxy. It
// does not own the keys of nodes.
//
// Its invariant: a token is for one method, path and query, and only those who have its key can read or change what it holds.
package linktoken

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"net/http"
	"strconv"
	"strings"
)

// lengthMax is how long a link may be, in bytes, without scheme and host: longer URLs are refused by many servers and balancers.
const lengthMax = 7 << 10

// ErrTooLong says that a link would be longer than 7 KiB.
var ErrTooLong = errors.New("the link would be too long")

// Request is what a token holds: a request that a client has sent to a proxy.
type Request struct {
	Method string
	Target string // path and query, as the client has sent them
	// Base is the scheme and host to which the client has sent the request. Host is what the node got as its host: a balancer in front
	// of the proxy may have replaced it.
	Base string
	Host string
	// Length is that of the body, in bytes.
	Length int64
	Header http.Header
	// Expires is in milliseconds, by a clock that the owner of the key chooses.
	Expires int64
}

// NewKey returns a key for Seal and Open: AES-256 in GCM.
func NewKey(secret [32]byte) cipher.AEAD {
	block, err := aes.NewCipher(secret[:])
	if err != nil {
		panic(err) // only for other lengths
	}
	key, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		panic(err) // only for other ciphers
	}
	return key
}

// fixedTexts is how many texts of a token precede the names and values of the header.
const fixedTexts = 6

// Seal appends the encrypted request to dst. That is a list of texts, each after its length: headers need not be UTF-8, as JSON must.
func (r Request) Seal(key cipher.AEAD, dst []byte) []byte {
	texts := []string{r.Method, r.Target, r.Base, r.Host, strconv.FormatInt(r.Length, 10), strconv.FormatInt(r.Expires, 10)}
	for name, values := range r.Header {
		for _, value := range values {
			texts = append(texts, name, value)
		}
	}
	var plain []byte
	for _, text := range texts {
		plain = append(binary.AppendUvarint(plain, uint64(len(text))), text...)
	}
	return key.Seal(dst, nil, plain, nil)
}

// Open returns the request that Seal has encrypted with the same key.
func Open(key cipher.AEAD, sealed []byte) (r Request, isValid bool) {
	plain, err := key.Open(nil, nil, sealed, nil)
	var texts []string
	for len(plain) > 0 {
		length, n := binary.Uvarint(plain)
		if n <= 0 || length > uint64(len(plain)-n) {
			return Request{}, false
		}
		texts, plain = append(texts, string(plain[n:][:length])), plain[n:][length:]
	}
	if err != nil || len(texts) < fixedTexts || len(texts)%2 != 0 {
		return Request{}, false
	}
	r = Request{Method: texts[0], Target: texts[1], Base: texts[2], Host: texts[3], Header: make(http.Header)}
	r.Length, _ = strconv.ParseInt(texts[4], 10, 64)
	r.Expires, _ = strconv.ParseInt(texts[5], 10, 64)
	for i := fixedTexts; i < len(texts); i += 2 {
		r.Header[texts[i]] = append(r.Header[texts[i]], texts[i+1])
	}
	return r, true
}

// Add returns a target with a token at the end of its query. parameter is the token's name, followed by "=".
func Add(target, parameter string, sealed []byte) (string, error) {
	separator := "?"
	if strings.Contains(target, "?") {
		separator = "&"
	}
	target += separator + parameter + base64.RawURLEncoding.EncodeToString(sealed)
	if len(target) > lengthMax {
		return "", ErrTooLong
	}
	return target, nil
}

// Cut returns what Add has got. sealed is not empty if it is found.
func Cut(link, parameter string) (target string, sealed []byte, found bool) {
	at := strings.LastIndex(link, parameter)
	if at < 1 || link[at-1] != '?' && link[at-1] != '&' {
		return link, nil, false
	}
	sealed, err := base64.RawURLEncoding.DecodeString(link[at+len(parameter):])
	if err != nil || len(sealed) == 0 {
		return link, nil, false
	}
	return link[:at-1], sealed, true
}
