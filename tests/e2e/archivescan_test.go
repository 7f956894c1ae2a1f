//go:build e2e

package e2e

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"io/fs"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/stead-io/stead/internal/archive/bucket"
)

// decryptAll returns the content of all objects of an archive, also of those that no catalog names. It uses none of the archive's code.
func (a *testArchive) decryptAll(t *testing.T, id string) string {
	t.Helper()
	const headerSize, saltAt, saltSize = 58, 30, 24
	secret, _ := hex.DecodeString(strings.TrimPrefix(a.key.Text(), "stead-archive-key-1-")[:64])
	unpacker, _ := zstd.NewReader(nil)
	defer unpacker.Close()
	objects, err := bucket.Dir(a.dir).List(t.Context(), id+"/")
	if err != nil {
		t.Fatal(err)
	}
	var all []byte
	for _, object := range objects {
		raw, err := bucket.Dir(a.dir).Get(t.Context(), object.Name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			t.Fatal(err)
		}
		key, _ := hkdf.Key(sha256.New, secret, raw[saltAt:][:saltSize], "object "+object.Name, 32)
		block, _ := aes.NewCipher(key)
		gcm, _ := cipher.NewGCM(block)
		for from, to := headerSize, len(raw); from < len(raw); { // a block ends where its tag is right
			packed, err := gcm.Open(nil, binary.BigEndian.AppendUint64(make([]byte, 4), uint64(from)), raw[from:to], nil)
			if err != nil && to > from {
				to--
				continue
			}
			if err == nil {
				all, err = unpacker.DecodeAll(packed, all)
			}
			if err != nil {
				t.Fatalf("cannot read %s at %d: %v", object.Name, from, err)
			}
			from, to = to, len(raw)
		}
	}
	return string(all)
}
