package scrub

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/record"
)

// manifestOf returns records of these sizes as Pebble writes them, and where the last one begins.
func manifestOf(t *testing.T, sizes ...int) (content []byte, last int) {
	t.Helper()
	var file bytes.Buffer
	records, random := record.NewWriter(&file), rand.NewChaCha8([32]byte{})
	for _, size := range sizes {
		data := make([]byte, size)
		_, _ = random.Read(data)
		last = file.Len()
		if _, err := records.WriteRecord(data); err != nil {
			t.Fatal(err)
		}
	}
	return file.Bytes(), last
}

func isDamaged(content []byte) bool { return !isTornManifest(content) }

func TestEachFlippedBitIsDamage(t *testing.T) {
	content, _ := manifestOf(t, 40, 600, 90)
	for bit := range 8 * len(content) {
		content[bit/8] ^= 1 << (bit % 8)
		if !isDamaged(content) {
			t.Errorf("bit %d of byte %d is not noticed", bit%8, bit/8)
		}
		content[bit/8] ^= 1 << (bit % 8)
	}
}

func TestTornRecordIsNoDamage(t *testing.T) {
	f := func(sizes ...int) {
		t.Helper()
		content, last := manifestOf(t, sizes...)
		for end := len(content); end >= last; end -= 1 + len(content)/500 {
			if isDamaged(content[:end]) {
				t.Errorf("%v: the file ends at %d", sizes, end)
			}
		}
		for sector := last / sectorSize * sectorSize; sector < len(content); sector += sectorSize {
			torn := slices.Clone(content)
			if clear(torn[max(sector, last):min(sector+sectorSize, len(torn))]); isDamaged(torn) {
				t.Errorf("%v: the sector at %d was not written", sizes, sector)
			}
		}
	}
	f(40, 90)
	f(500, 2000)
	f(100, 3*blockSize)
	f(blockSize-chunkHeaderSize-3, 90) // the first block ends with padding
}

func TestZerosBeforeARecordAreDamage(t *testing.T) {
	content, _ := manifestOf(t, 100, 2*blockSize, 90)
	if clear(content[sectorSize:][:sectorSize]); !isDamaged(content) {
		t.Error("the damage is not noticed")
	}
}
