package ring

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"

	"github.com/dchest/siphash"

	"github.com/stead-io/stead/api"
)

// HashID identifies a hash function in a [Table].
type HashID uint8

// HashSipHash24 is SipHash-2-4 (Aumasson and Bernstein, 2012) with 64 bits of output. Clients that do not know the hash key
// cannot choose sharding keys that all belong to one node. The value is in the binary form and must not change.
const HashSipHash24 HashID = 1

var hashNames = map[HashID]string{HashSipHash24: api.HashSipHash24}

// Hasher hashes sharding keys with the cluster's hash key. In the zero Hasher that key is all zeros.
//
// In a ring of 2^k slots, a key's slot is siphash-2-4(hash_key, key) >> (64 - k), unsigned. The 16 bytes of the setting hash_key are two
// little-endian 64-bit words. The directory testdata has test vectors. In a service with [api.Groups], the slot is the number of the key's group.
type Hasher struct {
	k0, k1 uint64
	groups api.Groups
}

// NewHasher returns a Hasher for the hash function and hash key in the settings.
func NewHasher(settings api.Settings) (Hasher, error) {
	if settings.Hash != api.HashSipHash24 {
		return Hasher{}, fmt.Errorf("cannot hash with %q: only %s is known", settings.Hash, api.HashSipHash24)
	}
	key, err := hex.DecodeString(settings.HashKey)
	if err != nil || len(key) != 16 {
		return Hasher{}, fmt.Errorf("cannot hash: the hash key is not 32 hex digits")
	}
	if settings.Groups < 0 || int(settings.Groups) > Bits(settings.SlotBits).Slots() {
		return Hasher{}, fmt.Errorf("cannot hash: 2^%d slots cannot have %d groups", settings.SlotBits, settings.Groups)
	}
	return Hasher{
		k0:     binary.LittleEndian.Uint64(key[:8]),
		k1:     binary.LittleEndian.Uint64(key[8:]),
		groups: settings.Groups,
	}, nil
}

// Hash returns the hash of a sharding key.
func (h Hasher) Hash(key []byte) uint64 { return siphash.Hash(h.k0, h.k1, key) }

// Slot returns the slot of a sharding key in a ring with 2^k slots.
func (h Hasher) Slot(k Bits, key []byte) Slot {
	if h.groups != 0 {
		return Slot(h.groups.Index(key))
	}
	return k.SlotOf(h.Hash(key))
}
