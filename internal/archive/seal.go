package archive

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"sync"

	"github.com/klauspost/compress/zstd"
)

// An object has a header and one or more blocks:
//
//	objectMark | format u8 | ID of the key 8 | hash of the object's name 8 | salt 24 | CRC-32 of these u32
//
// A block is compressed by zstd, and then encrypted by AES-256-GCM, with its offset as the nonce. Each object has an encryption key of its
// own, from the Key, the salt and the name.
const (
	objectMark   = "stead-archive"
	objectFormat = 1
	nameHashSize = 8
	saltSize     = 24
	tagSize      = 16 // of GCM, which ends each block
	headerSize   = len(objectMark) + 1 + keyIDSize + nameHashSize + saltSize + 4
)

// Why an object cannot be used. An ObjectError wraps one of them.
var (
	ErrMissing  = errors.New("it is missing")
	ErrDamaged  = errors.New("it is damaged")
	ErrForeign  = errors.New("it does not belong to this archive")
	ErrWrongKey = errors.New("it was encrypted with another key file")
	ErrNewer    = errors.New("a later version of Stead has written it")
)

// ObjectError says that the bucket has responded, but not with the object that was written.
type ObjectError struct {
	Name string // below the bucket's URL
	Err  error
}

// Error implements error.
func (e *ObjectError) Error() string {
	return fmt.Sprintf("cannot use the object %s: %v", e.Name, e.Err)
}

// Unwrap returns the reason.
func (e *ObjectError) Unwrap() error { return e.Err }

// Neither fails without options that are wrong.
var (
	compressor = sync.OnceValue(func() *zstd.Encoder {
		encoder, _ := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderCRC(false),
			zstd.WithWindowSize(1<<20), zstd.WithEncoderConcurrency(2))
		return encoder
	})
	decompressor = sync.OnceValue(func() *zstd.Decoder {
		decoder, _ := zstd.NewReader(nil)
		return decoder
	})
)

// sealer encrypts and decrypts the blocks of one object.
type sealer struct {
	name   string
	salt   []byte
	aes    cipher.Block
	cipher cipher.AEAD
}

// newSealer draws a salt if it gets none.
func newSealer(key Key, name string, salt []byte) sealer {
	if salt == nil {
		salt = make([]byte, saltSize)
		_, _ = rand.Read(salt) // never fails
	}
	block, _ := aes.NewCipher(key.derive(salt, "object "+name, keySize)) // the size is right
	gcm, _ := cipher.NewGCM(block)
	return sealer{name: name, salt: salt, aes: block, cipher: gcm}
}

func (s sealer) header(key Key) []byte {
	nameHash := sha256.Sum256([]byte(s.name))
	header := append([]byte(objectMark), objectFormat)
	header = append(append(append(header, key.derive(nil, "id", keyIDSize)...), nameHash[:nameHashSize]...), s.salt...)
	return binary.BigEndian.AppendUint32(header, crc32.ChecksumIEEE(header))
}

// sealerOf checks the header of an object.
func sealerOf(key Key, name string, object []byte) (sealer, error) {
	const idAt = len(objectMark) + 1
	refuse := func(why error) (sealer, error) { return sealer{}, &ObjectError{name, why} }
	switch {
	case !bytes.HasPrefix(object, []byte(objectMark)) && !bytes.HasPrefix([]byte(objectMark), object):
		return refuse(ErrForeign)
	case len(object) < headerSize || crc32.ChecksumIEEE(object[:headerSize-4]) != binary.BigEndian.Uint32(object[headerSize-4:]):
		return refuse(ErrDamaged)
	case object[idAt-1] != objectFormat:
		return refuse(ErrNewer)
	}
	id := hex.EncodeToString(object[idAt:][:keyIDSize])
	used, has := key.Using(id)
	if !has {
		return refuse(fmt.Errorf("%w: %s, not %s", ErrWrongKey, id, key.ID()))
	}
	s := newSealer(used, name, object[headerSize-4-saltSize:][:saltSize])
	if !bytes.HasPrefix(object, s.header(used)) {
		return refuse(ErrForeign)
	}
	return s, nil
}

func nonceOf(offset int64) []byte {
	return binary.BigEndian.AppendUint64(make([]byte, 4, 12), uint64(offset))
}

// appendBlock appends a block to all that the object has so far.
func (s sealer) appendBlock(object, plain []byte) []byte {
	return s.appendFrames(object, compressor().EncodeAll(plain, nil))
}

// appendFrames is appendBlock for what is compressed already.
func (s sealer) appendFrames(object, frames []byte) []byte {
	return s.cipher.Seal(object, nonceOf(int64(len(object))), frames, nil)
}

// decryptStart decrypts the first bytes of a block, and does not authenticate them. GCM encrypts in counter mode, from the count 2 on.
func (s sealer) decryptStart(offset int64, sealed []byte) []byte {
	counter := binary.BigEndian.AppendUint32(nonceOf(offset), 2)
	start := make([]byte, len(sealed))
	cipher.NewCTR(s.aes, counter).XORKeyStream(start, sealed)
	return start
}

func (s sealer) openBlock(offset int64, sealed []byte) ([]byte, error) {
	plain, err := s.cipher.Open(nil, nonceOf(offset), sealed, nil)
	if err == nil {
		plain, err = decompressor().DecodeAll(plain, nil)
	}
	if err != nil {
		return nil, &ObjectError{s.name, ErrDamaged}
	}
	return plain, nil
}
