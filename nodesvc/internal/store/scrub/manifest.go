package scrub

import (
	"encoding/binary"
	"errors"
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

const sectorSize = 512

var errChecksum = errors.New("a record has a wrong checksum")

// manifestPath returns "" if there is no database, or Pebble cannot open it.
func manifestPath(files vfs.FS, dir string) string {
	found, err := pebble.Peek(dir, files)
	if err != nil {
		return ""
	}
	return found.ManifestFilename
}

// isTornManifest reports whether a crash or a write in progress explains all faults of a manifest.
func isTornManifest(content []byte) bool {
	hasEnded := false
	for block := range slices.Chunk(content, blockSize) {
		rest := block
		if !hasEnded {
			for isSound(rest, chunkHeaderSize) {
				rest = rest[chunkSize(rest, chunkHeaderSize):]
			}
			if hasEnded = len(rest) >= chunkHeaderSize; hasEnded && !isTorn(rest, len(block)-len(rest)) {
				return false
			}
		}
		if hasRecord(rest) {
			return false
		}
	}
	return true
}

// isTorn reports whether a crash explains the chunk with which the rest of a block begins, at that offset.
func isTorn(rest []byte, offset int) bool {
	if len(rest) < chunkSize(rest, chunkHeaderSize) {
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
	return isSound(chunk, chunkHeaderSize)
}

// hasRecord reports whether a record begins anywhere in data.
func hasRecord(data []byte) bool {
	for ; len(data) >= chunkHeaderSize; data = data[1:] {
		if kind := data[chunkHeaderSize-1]; (kind == chunkFull || kind == chunkFirst) && isSound(data, chunkHeaderSize) {
			return true
		}
	}
	return false
}
