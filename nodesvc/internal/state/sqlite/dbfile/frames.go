package dbfile

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
)

const (
	logHeaderSize   = 32
	frameHeaderSize = 24
	logMagic        = 0x377f0682 // the last bit says that checksums are of big-endian numbers
	logVersion      = 3007000
)

// frameHeader precedes a page in the log. A transaction ends with a frame that also has the size of the database.
type frameHeader [frameHeaderSize]byte

func (h *frameHeader) page() uint32      { return binary.BigEndian.Uint32(h[:]) }
func (h *frameHeader) pageCount() uint32 { return binary.BigEndian.Uint32(h[4:]) }
func (h *frameHeader) salt() [8]byte     { return [8]byte(h[8:]) }
func (h *frameHeader) sum() [2]uint32    { return readSum(h[16:]) }

// frames reads a log forwards, from its last restart on.
type frames struct {
	pageSize  int // 0: the log has no header, so it is empty
	bigEndian bool
	lacksSums bool // a committed frame has no checksum

	// up to the last commit that was read:
	Position
	sum       [2]uint32
	pageCount uint32 // of the database
	commits   uint32
}

// beginFrames reads the header of a log.
func beginFrames(log io.ReaderAt) (frames, error) {
	var header [logHeaderSize]byte
	if n, err := log.ReadAt(header[:], 0); n < len(header) {
		return frames{}, ignoreEOF(err)
	}
	kind, size := binary.BigEndian.Uint32(header[:]), int(binary.BigEndian.Uint32(header[8:]))
	l := frames{pageSize: size, bigEndian: kind&1 == 1, Salt: [8]byte(header[16:]), sum: readSum(header[24:])}
	if kind&^1 != logMagic || !dbformat.ValidPageSize(size) || l.add([2]uint32{}, header[:24]) != l.sum {
		return frames{}, nil
	}
	return l, nil
}

// readCommitted goes on up to a frame that the index names as committed, and calls each with the pages. The error is ErrChanged if the
// log does not have these frames. After a large savepoint was rolled back, some versions of SQLite commit frames without salt and
// checksum, and its readers trust the index. In a log with such frames, no checksum counts.
func (l *frames) readCommitted(log io.ReaderAt, last uint32, each func(page uint32)) error {
	buffer := buffers.Get().(*[pageBufferSize]byte)
	defer buffers.Put(buffer)
	size, isSound := frameHeaderSize+l.pageSize, true
	for l.Frames < last {
		read := buffer[:size*int(min(last-l.Frames, uint32(len(buffer)/size)))]
		if n, err := log.ReadAt(read, l.offset(l.Frames+1)); n < len(read) {
			return cmp.Or(ignoreEOF(err), dbformat.ErrChanged)
		}
		for frame := range slices.Chunk(read, size) {
			h := frameHeader(frame)
			if !l.owns(&h) {
				return dbformat.ErrChanged
			}
			l.lacksSums = l.lacksSums || h.salt() != l.Salt
			isSound = isSound && l.add(l.add(l.sum, frame[:8]), frame[frameHeaderSize:]) == h.sum()
			if h.pageCount() > 0 {
				l.commit(frame, (*frameHeader)(&l.Last).pageCount() > 0)
			}
			l.Frames, l.Last, l.sum = l.Frames+1, h, h.sum()
			each(h.page())
		}
	}
	if !isSound && !l.lacksSums {
		return dbformat.ErrChanged
	}
	return nil
}

// readValid goes on up to the last commit whose checksums are right, as SQLite does when it recovers a log.
func (l *frames) readValid(log io.ReaderAt, each func(page uint32)) error {
	if l.pageSize == 0 {
		return nil
	}
	frame, sum := make([]byte, frameHeaderSize+l.pageSize), l.sum
	var pages []uint32 // of the transaction
	for {
		if n, err := log.ReadAt(frame, l.offset(l.Frames+uint32(len(pages))+1)); n < len(frame) {
			return ignoreEOF(err)
		}
		h := frameHeader(frame)
		if sum = l.add(l.add(sum, frame[:8]), frame[frameHeaderSize:]); h.salt() != l.Salt || h.page() == 0 || h.sum() != sum {
			return nil
		}
		if pages = append(pages, h.page()); h.pageCount() == 0 {
			continue
		}
		l.commit(frame, len(pages) == 1)
		for _, page := range pages {
			l.Frames++
			each(page)
		}
		l.Last, l.sum, pages = h, sum, pages[:0]
	}
}

// commit counts a frame that ends a transaction. SQLite may repeat that frame to fill a sector, which is no further commit.
func (l *frames) commit(frame []byte, followsCommit bool) {
	h := frameHeader(frame)
	hash := hashPage(h.page(), frame[frameHeaderSize:])
	if !followsCommit || hash != l.LastPage {
		l.commits++
	}
	l.pageCount, l.LastPage = h.pageCount(), hash
}

// readRest calls each with the frames after the last commit that was read, whether they are committed or not.
func (l *frames) readRest(log io.ReaderAt, each func(*frameHeader)) error {
	for number := l.Frames + 1; l.pageSize > 0; number++ {
		h, isThere, err := l.header(log, number)
		if !isThere || !l.owns(&h) {
			return err
		}
		each(&h)
	}
	return nil
}

// checkSalt returns ErrChanged if the log has restarted since its header was read.
func (l *frames) checkSalt(log io.ReaderAt) error {
	if l.pageSize == 0 {
		return nil
	}
	if begun, err := beginFrames(log); err != nil || begun.Salt != l.Salt {
		return errors.Join(dbformat.ErrChanged, err)
	}
	return nil
}

// isIntact reports whether frames were read, and the log still has the last one.
func (l *frames) isIntact(log io.ReaderAt) (bool, error) {
	if l.Frames == 0 || l.pageSize == 0 {
		return false, nil
	}
	h, isThere, err := l.header(log, l.Frames)
	return isThere && h == l.Last, err
}

func (l *frames) header(log io.ReaderAt, number uint32) (h frameHeader, isThere bool, err error) {
	n, err := log.ReadAt(h[:], l.offset(number))
	return h, n == len(h), ignoreEOF(err)
}

// owns reports whether a frame may be of this log, and not left from before its restart.
func (l *frames) owns(h *frameHeader) bool {
	return h.page() > 0 && (h.salt() == l.Salt || h.salt() == [8]byte{})
}

// offset is where a frame begins. Frames have numbers from 1.
func (l *frames) offset(number uint32) int64 {
	return logHeaderSize + int64(number-1)*int64(frameHeaderSize+l.pageSize)
}

func (l *frames) add(sum [2]uint32, data []byte) [2]uint32 { return checksum(l.bigEndian, sum, data) }

func readSum(raw []byte) [2]uint32 {
	return [2]uint32{binary.BigEndian.Uint32(raw), binary.BigEndian.Uint32(raw[4:])}
}

func ignoreEOF(err error) error {
	if err == io.EOF {
		return nil
	}
	return err
}

// checksum continues a checksum as SQLite's log and index have it. It takes 8 bytes at a time.
func checksum(bigEndian bool, sum [2]uint32, data []byte) [2]uint32 {
	a, b := sum[0], sum[1]
	if bigEndian {
		for ; len(data) >= 8; data = data[8:] {
			a += binary.BigEndian.Uint32(data) + b
			b += binary.BigEndian.Uint32(data[4:]) + a
		}
		return [2]uint32{a, b}
	}
	for ; len(data) >= 8; data = data[8:] {
		a += binary.LittleEndian.Uint32(data) + b
		b += binary.LittleEndian.Uint32(data[4:]) + a
	}
	return [2]uint32{a, b}
}

// errChecksumVFS: a File changes headers and copies pages from the log, and that VFS would take both for damage.
var errChecksumVFS = fmt.Errorf("%w: its pages end in checksums; open it without the checksum VFS (cksumvfs)", dbformat.ErrUnsupported)

// hasChecksum reports whether SQLite's checksum VFS has written a first page.
func hasChecksum(page []byte) bool {
	end := len(page) - 8
	return page[dbformat.ReservedAt] == 8 &&
		checksum(false, [2]uint32{}, page[:end]) == [2]uint32{binary.LittleEndian.Uint32(page[end:]), binary.LittleEndian.Uint32(page[end+4:])}
}
