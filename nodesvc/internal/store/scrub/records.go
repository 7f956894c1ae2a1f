package scrub

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math/bits"
	"slices"
)

// The layout of write-ahead logs and the manifest, as Pebble's package record describes it. A record consists of chunks, and no chunk
// crosses the end of a block. The header of a chunk has a checksum, the length and the type. In a write-ahead log the number of the
// file follows, because files are used again, and in newer types how far the file was synced when the chunk was written.
const (
	blockSize        = 32 << 10
	chunkHeaderSize  = 4 + 2 + 1
	reusedHeaderSize = chunkHeaderSize + 4
	syncedHeaderSize = reusedHeaderSize + 8

	chunkFull   = 1 // a whole record
	chunkFirst  = 2 // the start of one
	chunkLast   = 4 // the end of one
	chunkTypes  = 4 // for each size of the header
	checksumAdd = 0xa282ead8
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// recordFile is the content of a write-ahead log or a manifest.
type recordFile struct {
	content []byte
	number  uint32 // of a write-ahead log; 0: the file is a manifest
	synced  int    // bytes that are known to have reached the disk

	records  [][]byte // that read has found
	isMended bool     // read has corrected a bit
	isClosed bool     // read has found the end that Pebble writes when it closes a write-ahead log
}

// read reads records from an offset on, as long as they are whole. It returns where they end, and the offset of the chunk that it could
// not use.
func (f *recordFile) read(at int) (end, stop int) {
	var parts [][]byte
	for {
		if at = f.skipPadding(at); parts == nil {
			end = at
		}
		chunk := f.restOfBlock(at)
		if f.isClosed = parts == nil && f.isEnd(chunk); f.isClosed {
			return at + reusedHeaderSize, at + reusedHeaderSize
		}
		if !f.isOwn(chunk) && !f.mend(at) {
			return end, at
		}
		header, position := f.headerSize(chunk), (chunk[chunkHeaderSize-1]-1)%chunkTypes+1
		if begins := position <= chunkFirst; begins != (parts == nil) {
			return end, at
		}
		payload := chunk[header:chunkSize(chunk, header)]
		switch at += header + len(payload); position {
		case chunkFull:
			f.records = append(f.records, payload)
		case chunkLast:
			f.records, parts = append(f.records, slices.Concat(append(parts, payload)...)), nil
		default:
			parts = append(parts, payload)
		}
	}
}

func (f *recordFile) restOfBlock(at int) []byte {
	return f.content[min(at, len(f.content)):min(at-at%blockSize+blockSize, len(f.content))]
}

// skipPadding skips the zeros at the end of a block in which no header fits.
func (f *recordFile) skipPadding(at int) int {
	rest, ones := f.restOfBlock(at), 0
	if len(rest) >= syncedHeaderSize || len(rest) != blockSize-at%blockSize {
		return at
	}
	for _, b := range rest {
		ones += bits.OnesCount8(b)
	}
	if len(rest) >= chunkHeaderSize && ones > 1 {
		return at
	}
	f.isMended = f.isMended || len(rest) >= chunkHeaderSize && ones == 1 // Pebble would take it for the end of the file
	return at + len(rest)
}

func (f *recordFile) isEnd(chunk []byte) bool {
	end := binary.LittleEndian.AppendUint32([]byte{0, 0, 0, 0, 0, 0, chunkTypes + chunkFull}, f.number+1)
	return f.number != 0 && bytes.HasPrefix(chunk, end)
}

func (f *recordFile) headerSize(chunk []byte) int {
	switch {
	case f.number == 0:
		return chunkHeaderSize
	case chunk[chunkHeaderSize-1] <= 2*chunkTypes:
		return reusedHeaderSize
	}
	return syncedHeaderSize
}

// hasOwnHeader reports whether data begins like a chunk of this file, and not with zeros or a chunk of the file's earlier use.
func (f *recordFile) hasOwnHeader(data []byte) bool {
	if len(data) < chunkHeaderSize || len(data) < f.headerSize(data) {
		return false
	}
	kind := data[chunkHeaderSize-1]
	if f.number == 0 {
		return kind >= chunkFull && kind <= chunkTypes
	}
	return kind > chunkTypes && kind <= 3*chunkTypes && binary.LittleEndian.Uint32(data[chunkHeaderSize:]) == f.number
}

func (f *recordFile) isOwn(data []byte) bool {
	return f.hasOwnHeader(data) && isSound(data, f.headerSize(data))
}

// mend corrects the chunk at an offset if one bit has flipped in it, and reports whether it has. The checksum says which bit that is.
func (f *recordFile) mend(at int) bool {
	chunk := f.restOfBlock(at)
	if len(chunk) < chunkHeaderSize {
		return false
	}
	try := func(bit int) bool {
		if chunk[bit/8] ^= 1 << (bit % 8); f.isOwn(chunk) {
			f.isMended = true
			return true
		}
		chunk[bit/8] ^= 1 << (bit % 8)
		return false
	}
	for bit := range 8 * chunkHeaderSize {
		if try(bit) {
			return true
		}
	}
	size := chunkSize(chunk, f.headerSize(chunk))
	if size > len(chunk) {
		return false
	}
	difference, effect := checksumDifference(chunk[:size]), uint32(1)
	for bit := 8*size - 1; bit >= 8*chunkHeaderSize; bit-- {
		if effect = effect>>1 ^ crc32.Castagnoli&-(effect&1); effect == difference {
			return !f.isTorn(at, at+bit/8, at+size) && try(bit)
		}
	}
	return false
}

// isTorn reports whether a power cut explains a wrong byte of a chunk: its last sector was not written, and happens to differ in one bit.
func (f *recordFile) isTorn(begin, wrong, end int) bool {
	sector := (end - 1) / sectorSize * sectorSize
	return end > f.synced && begin < sector && sector <= wrong && !f.hasOwnHeader(f.restOfBlock(end)) &&
		len(bytes.TrimRight(f.content[sector:end], "\x00")) <= 2
}

// judgeRest looks at what follows the chunk at an offset. hasChunks says that the file was written beyond it. wasSynced says that a chunk
// was written after a sync which included that offset: then no crash explains a fault there.
//
// Pebble counts too few synced bytes after a record has crossed a block. But if its count has changed twice, the second sync has begun
// after the first of these chunks was written.
func (f *recordFile) judgeRest(stop int) (hasChunks, wasSynced bool) {
	number, counts := binary.LittleEndian.AppendUint32(nil, f.number), map[uint64]bool{}
	hasChunks = f.hasOwnHeader(f.restOfBlock(stop)) || isCutHeader(f.restOfBlock(stop))
	for at := stop + 1; at+chunkHeaderSize < len(f.content); at++ {
		skipped := bytes.Index(f.content[at+chunkHeaderSize:], number)
		if skipped < 0 {
			break
		}
		at += skipped
		chunk := f.restOfBlock(at)
		if !f.isOwn(chunk) {
			continue
		}
		if hasChunks = true; f.headerSize(chunk) == syncedHeaderSize {
			synced := binary.LittleEndian.Uint64(chunk[reusedHeaderSize:])
			if counts[synced] = true; synced > uint64(stop) || len(counts) > 2 {
				return true, true
			}
		}
		at += chunkSize(chunk, f.headerSize(chunk)) - 1
	}
	return hasChunks, false
}

// isCutHeader reports whether data begins with a part of a header, which the end of the file or zeros have cut off.
func isCutHeader(data []byte) bool {
	left := len(bytes.TrimRight(data[:min(len(data), syncedHeaderSize)], "\x00"))
	return left > 0 && (left <= chunkHeaderSize || len(data) < syncedHeaderSize)
}

func chunkSize(chunk []byte, header int) int {
	return header + int(binary.LittleEndian.Uint16(chunk[4:]))
}

// isSound reports whether data begins with a whole chunk that has the right checksum.
func isSound(data []byte, header int) bool {
	return len(data) >= header && len(data) >= chunkSize(data, header) && checksumDifference(data[:chunkSize(data, header)]) == 0
}

// checksumDifference returns the bits in which the checksum of a chunk differs from that in its header, which has LevelDB's mask.
func checksumDifference(chunk []byte) uint32 {
	return bits.RotateLeft32(binary.LittleEndian.Uint32(chunk)-checksumAdd, 15) ^ crc32.Checksum(chunk[chunkHeaderSize-1:], castagnoli)
}
