package scrub

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// The manifest lists the tables of a database, as a log of changes. Pebble takes a damaged record for the end of that log: it opens the
// database without the tables that were added later, deletes them, and applies the write-ahead log. The result has the newest writes
// and lacks older ones.
//
// Pebble syncs each record before it writes the next one. So a crash can tear only the last record, and leaves it short or with
// sectors of zeros. Any other fault is damage.

// The layout of the manifest, as Pebble's package record describes it. A record consists of chunks, and no chunk crosses the end of a
// block. The header of a chunk has a checksum, the length and the type.
const (
	blockSize       = 32 << 10
	chunkHeaderSize = 4 + 2 + 1
	chunkFull       = 1 // a whole record
	chunkFirst      = 2 // the start of one
	sectorSize      = 512
)

var (
	castagnoli  = crc32.MakeTable(crc32.Castagnoli)
	errChecksum = errors.New("a record has a wrong checksum")
)

// Open is pebble.Open, unless the manifest is damaged. options.FS must be set.
func Open(dir string, options *pebble.Options) (*pebble.DB, error) {
	if path := manifestPath(options.FS, dir); path != "" {
		if err := readManifest(options.FS, path, func(int) error { return nil }); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
	}
	return pebble.Open(dir, options)
}

// manifestPath returns "" if there is no database, or Pebble cannot open it.
func manifestPath(files vfs.FS, dir string) string {
	found, err := pebble.Peek(dir, files)
	if err != nil {
		return ""
	}
	return found.ManifestFilename
}

func (d *Database) verifyManifest(pace func(int) error) error {
	path := manifestPath(d.fs, d.dir)
	if path == "" {
		return nil
	}
	err := readManifest(d.fs, path, pace)
	if err == nil || manifestPath(d.fs, d.dir) != path { // Pebble may have begun another one
		return nil
	}
	return classify(path, err)
}

// readManifest returns errChecksum if the file has a fault that neither a crash nor a write in progress explains.
func readManifest(files vfs.FS, path string, pace func(int) error) error {
	file, err := files.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	dropCache(file)
	buffer, hasEnded := make([]byte, blockSize), false
	for offset := int64(0); ; offset += blockSize {
		size, err := pacedFile{file, pace}.ReadAt(buffer, offset)
		if err != nil && err != io.EOF {
			return err
		}
		rest := buffer[:size]
		if !hasEnded {
			rest = skipChunks(rest)
			if hasEnded = len(rest) >= chunkHeaderSize; hasEnded && !isTorn(rest, size-len(rest)) {
				return errChecksum
			}
		}
		if hasRecord(rest) {
			return errChecksum
		}
		if size < blockSize {
			return nil
		}
	}
}

// skipChunks returns the block without the sound chunks at its start.
func skipChunks(block []byte) []byte {
	for isSound(block) {
		block = block[chunkSize(block):]
	}
	return block
}

func chunkSize(chunk []byte) int { return chunkHeaderSize + int(binary.LittleEndian.Uint16(chunk[4:])) }

// isSound reports whether data begins with a whole chunk that has the right checksum.
func isSound(data []byte) bool {
	if len(data) < chunkHeaderSize || len(data) < chunkSize(data) {
		return false
	}
	sum := crc32.Checksum(data[chunkHeaderSize-1:chunkSize(data)], castagnoli)
	return binary.LittleEndian.Uint32(data) == (sum>>15|sum<<17)+0xa282ead8 // LevelDB's mask
}

// isTorn reports whether a crash explains the chunk with which the rest of a block begins, at that offset.
func isTorn(rest []byte, offset int) bool {
	if len(rest) < chunkSize(rest) {
		return !hasOtherLength(rest)
	}
	for size := sectorSize - offset%sectorSize; len(rest) > 0; size = sectorSize {
		size = min(size, len(rest))
		if slices.Max(rest[:size]) == 0 {
			return true
		}
		rest = rest[size:]
	}
	return false
}

// hasOtherLength reports whether data is one chunk in which only the length is wrong.
func hasOtherLength(data []byte) bool {
	chunk := slices.Clone(data)
	binary.LittleEndian.PutUint16(chunk[4:], uint16(len(chunk)-chunkHeaderSize))
	return isSound(chunk)
}

// hasRecord reports whether a record begins anywhere in data.
func hasRecord(data []byte) bool {
	for ; len(data) >= chunkHeaderSize; data = data[1:] {
		if kind := data[chunkHeaderSize-1]; (kind == chunkFull || kind == chunkFirst) && isSound(data) {
			return true
		}
	}
	return false
}
