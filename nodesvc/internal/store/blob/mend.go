package blob

import (
	"errors"
	"hash/crc32"

	"github.com/klauspost/compress/s2"
)

// correctedMax is the length up to which a checksum corrects a bit. In more bytes, other damage would too often look like one bit.
const correctedMax = 64 << 10

// Mend writes the bytes of some pointers to one file again, and returns when they are durable. recall returns what the content of the
// pointer with an index may have been, or nil. Mend writes only bytes that have their pointer's checksum, and leaves the others as they
// are. It writes in place, which also mends the file for another Dir that shares it.
func (d *Dir) Mend(pointers []Pointer, recall func(index int) []byte) error {
	defer d.open.forgetAll()
	if err := d.prepare(); err != nil {
		return err
	}
	file, err := d.fs.OpenReadWrite(d.Path(pointers[0].File), "stead-blob")
	if err != nil {
		return err
	}
	for i, p := range pointers {
		stored := p.storedForm(recall(i))
		if stored == nil {
			stored = make([]byte, p.Length)
			if !errors.Is(p.read(file, stored), errChecksum) || !p.correctBit(stored) {
				continue
			}
		}
		if _, err = file.WriteAt(stored, int64(p.Offset)); err != nil {
			break
		}
	}
	return errors.Join(err, file.Sync(), file.Close(), d.Sync())
}

// storedForm returns the bytes of the pointer if they stand for a content, and otherwise nil.
func (p Pointer) storedForm(content []byte) []byte {
	stored := content
	if p.Length != p.Size {
		//lint:ignore SA1019 S2 is part of the stored format
		stored = s2.Encode(nil, content)
	}
	if PointTo(p.File, int(p.Offset), stored, len(content)) != p {
		return nil
	}
	return stored
}

// correctBit flips the bit that explains a wrong checksum, if there is one. The effect of a bit depends only on its distance from the end.
func (p Pointer) correctBit(stored []byte) bool {
	if len(stored) > correctedMax {
		return false
	}
	difference := crc32.Checksum(stored, sumTable) ^ p.sum
	effect := uint32(1)
	for bit := 8*len(stored) - 1; bit >= 0; bit-- {
		effect = effect>>1 ^ crc32.Castagnoli&-(effect&1)
		if effect == difference {
			stored[bit/8] ^= 1 << (bit % 8)
			return true
		}
	}
	return false
}
