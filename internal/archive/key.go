package archive

import (
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"strings"

	"github.com/stead-io/stead/api/random"
)

const (
	keyMark   = "stead-archive-key-1-"
	keySize   = 32
	keyIDSize = 8
)

// Key encrypts an archive. Without it, the archive cannot be read.
type Key struct{ secret [keySize]byte }

// NewKey returns a random key.
func NewKey() Key {
	secret, _ := hex.DecodeString(random.Hex(keySize))
	return Key{[keySize]byte(secret)}
}

// ParseKey reads what Text has returned.
func ParseKey(text string) (Key, error) {
	digits, hasMark := strings.CutPrefix(strings.TrimSpace(text), keyMark)
	if !hasMark {
		return Key{}, errors.New("it is not a key of stead archive keygen")
	}
	raw, err := hex.DecodeString(digits)
	if err == nil && len(raw) == keySize+keyIDSize {
		if key := (Key{[keySize]byte(raw)}); key.ID() == hex.EncodeToString(raw[keySize:]) {
			return key, nil
		}
	}
	return Key{}, errors.New("the key is incomplete or has a wrong character")
}

// Text returns the key as one word, which ends with its ID as a checksum.
func (k Key) Text() string { return keyMark + hex.EncodeToString(k.secret[:]) + k.ID() }

// ID identifies the key, without revealing it.
func (k Key) ID() string { return hex.EncodeToString(k.derive(nil, "id", keyIDSize)) }

// String returns the ID, so that no log has the key.
func (k Key) String() string { return k.ID() }

// derive returns a secret for one purpose (RFC 5869).
func (k Key) derive(salt []byte, purpose string, size int) []byte {
	derived, err := hkdf.Key(sha256.New, k.secret[:], salt, purpose, size)
	if err != nil {
		panic(err) // only for sizes of kilobytes
	}
	return derived
}
