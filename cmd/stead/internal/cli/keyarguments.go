package cli

import (
	"encoding/hex"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
)

// ParseKey returns the key that an argument means.
func ParseKey(text string, isHex bool) ([]byte, error) {
	if !isHex {
		return []byte(text), nil
	}
	key, err := hex.DecodeString(text)
	if err != nil {
		return nil, exit.Usage("key %q is not hex", text)
	}
	return key, nil
}

// ParseWholeKey is ParseKey, and checks the key's length.
func ParseWholeKey(text string, isHex bool) ([]byte, error) {
	key, err := ParseKey(text, isHex)
	if err == nil && (len(key) == 0 || len(key) > api.KeyLengthMax) {
		return nil, exit.Usage("a key has 1 to %d bytes", api.KeyLengthMax)
	}
	return key, err
}

// EncodeKeyArguments returns keys as the control API takes them.
func EncodeKeyArguments(args []string, isHex bool) (keys []string, err error) {
	for _, text := range args {
		key, err := ParseKey(text, isHex)
		if err != nil {
			return nil, err
		}
		if err := CheckKeys(string(key)); err != nil {
			return nil, err
		}
		keys = append(keys, api.EncodeKey(key))
	}
	return keys, nil
}

// CheckKeys returns a usage error if a key is empty or too long.
func CheckKeys(keys ...string) error {
	if slices.ContainsFunc(keys, func(key string) bool { return key == "" || len(key) > api.KeyLengthMax }) {
		return exit.Usage("a key has 1 to %d bytes", api.KeyLengthMax)
	}
	return nil
}
