package keystate

import (
	"encoding/binary"
	"errors"
	"math/bits"
	"sync"

	"github.com/klauspost/compress/s2"
)

// patches is an S2 block with the changes of some pages, in the order of their numbers:
//
//	for each page: number u32 | whole u8 | patch
//	patch:         for each range of changed bytes: skip uvarint | length uvarint | new bytes; at the end skip uvarint
//
// skip is how many bytes are unchanged. The last one leads to the end of the page. A page that did not exist had only zeros.
//
// A patch is appended to the stored page, which is much less to write than the page. If whole is 1, the page is stored as a whole
// instead, because it did not exist, or has too many patches.
type patches []byte

const (
	// changeMax is how many bytes of pages a change has at most that is one record.
	changeMax = 1 << 20
	// patchesMax is how many bytes of pages each record of a larger change has.
	patchesMax = 4 << 20
)

// patchOverhead is more than what the patch of a page has besides the page's bytes, in relation to them: for 16 bytes there is at most
// one range, with two numbers of at most 3 bytes.
const patchOverhead = 2

// chainShare limits the patches after a stored page: to the page's size divided by chainShare.
const chainShare = 2

var errPatches = errors.New("malformed patches of pages")

// scratch has buffers for one change. They are used again.
type scratch struct {
	patches []byte
	packed  []byte
	page    [PageSizeMax]byte
	old     [PageSizeMax]byte
}

// pack compresses data. The result is valid until the buffers are used again.
func (s *scratch) pack(data []byte) []byte {
	if size := s2.MaxEncodedLen(len(data)); cap(s.packed) < size {
		s.packed = make([]byte, size)
	}
	//lint:ignore SA1019 S2 is part of the stored format
	return s2.Encode(s.packed[:cap(s.packed)], data)
}

var scratches = sync.Pool{New: func() any { return new(scratch) }}

// appendPatch appends what makes a page new. Both slices are as long as the page.
func appendPatch(dst, old, new []byte) []byte {
	done := 0
	for i := 0; i < len(new); i += 8 {
		differing := binary.LittleEndian.Uint64(old[i:]) ^ binary.LittleEndian.Uint64(new[i:])
		if differing == 0 {
			continue
		}
		from := i + bits.TrailingZeros64(differing)/8
		to := i + 8 - bits.LeadingZeros64(differing)/8
		for i += 8; i < len(new); i += 8 {
			differing = binary.LittleEndian.Uint64(old[i:]) ^ binary.LittleEndian.Uint64(new[i:])
			if differing == 0 {
				break
			}
			to = i + 8 - bits.LeadingZeros64(differing)/8
		}
		dst = binary.AppendUvarint(dst, uint64(from-done))
		dst = binary.AppendUvarint(dst, uint64(to-from))
		dst = append(dst, new[from:to]...)
		done = to
	}
	return binary.AppendUvarint(dst, uint64(len(new)-done))
}

// appendWhole appends a patch that has all bytes of a page.
func appendWhole(dst, page []byte) []byte {
	return append(append(binary.AppendUvarint(append(dst, 0), uint64(len(page))), page...), 0)
}

// appendUnpacked appends an S2 block that has data as it is: one literal, with its length in four bytes.
func appendUnpacked(dst, data []byte) []byte {
	const tagLongLiteral = 63 << 2
	dst = append(binary.AppendUvarint(dst, uint64(len(data))), tagLongLiteral)
	return append(binary.LittleEndian.AppendUint32(dst, uint32(len(data)-1)), data...)
}

// unpack decompresses an S2 block of a size. The result is a slice of the block if that is one literal, and otherwise in the buffers.
func (s *scratch) unpack(block []byte, size int) (data []byte, err error) {
	if _, at := binary.Uvarint(block); size > 1<<16 && len(block) > at+size {
		head := block[at : len(block)-size]
		var length [4]byte
		if copy(length[:], head[min(1, len(head)):]); len(head) >= 4 && len(head) <= 5 && int(head[0]) == (58+len(head))<<2 &&
			int(binary.LittleEndian.Uint32(length[:])) == size-1 {
			return block[len(block)-size:], nil
		}
	}
	if data, err = s2.Decode(s.patches[:cap(s.patches)], block); err == nil {
		s.patches = data
	}
	return data, err
}

// open decompresses patches of pages of a size.
func (p patches) open(buffers *scratch, pageSize int) (patchReader, error) {
	size, err := s2.DecodedLen(p)
	if err != nil || size > patchOverhead*max(patchesMax, pageSize) {
		return patchReader{}, errors.Join(errPatches, err)
	}
	raw, err := buffers.unpack(p, size)
	if err != nil {
		return patchReader{}, errors.Join(errPatches, err)
	}
	return patchReader{rest: raw}, nil
}

// patchReader reads patches. Each call of next is followed by one of apply.
type patchReader struct {
	rest []byte
	last uint32
}

// next returns the number of the next page, or 0.
func (r *patchReader) next(pageCount uint32) (number uint32, whole bool, err error) {
	if len(r.rest) == 0 {
		return 0, false, nil
	}
	if len(r.rest) < 5 {
		return 0, false, errPatches
	}
	number, flag := binary.BigEndian.Uint32(r.rest), r.rest[4]
	if number <= r.last || number > pageCount || flag > 1 {
		return 0, false, errPatches
	}
	r.last, r.rest = number, r.rest[5:]
	return number, flag == 1, nil
}

// appendPageHead appends what precedes the patch of a page.
func appendPageHead(dst []byte, number uint32, whole bool) []byte {
	dst = binary.BigEndian.AppendUint32(dst, number)
	if whole {
		return append(dst, 1)
	}
	return append(dst, 0)
}

// whole takes the place of apply if the patch is one of appendWhole, and returns the page. Otherwise it returns nil.
func (r *patchReader) whole(pageSize int) (page []byte) {
	if len(r.rest) <= pageSize || r.rest[0] != 0 {
		return nil
	}
	length, size := binary.Uvarint(r.rest[1:])
	if end := 1 + size + pageSize; size > 0 && length == uint64(pageSize) && end < len(r.rest) && r.rest[end] == 0 {
		page, r.rest = r.rest[1+size:end], r.rest[end+1:]
	}
	return page
}

// apply changes a page.
func (r *patchReader) apply(page []byte) error {
	for {
		skip, err := r.length(len(page))
		if err != nil {
			return err
		}
		if page = page[skip:]; len(page) == 0 {
			return nil
		}
		length, err := r.length(min(len(page), len(r.rest)))
		if err != nil || length > len(r.rest) {
			return errPatches
		}
		copy(page, r.rest[:length])
		page, r.rest = page[length:], r.rest[length:]
	}
}

func (r *patchReader) length(limit int) (int, error) {
	length, size := binary.Uvarint(r.rest)
	if size <= 0 || length > uint64(limit) {
		return 0, errPatches
	}
	r.rest = r.rest[size:]
	return int(length), nil
}
