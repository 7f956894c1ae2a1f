// Package wal reads and writes the frames of SQLite's write-ahead log (-wal), and its index (-shm): https://sqlite.org/walformat.html.
// It opens no file and takes no lock. Package dbfile decides which frames count.
package wal

import (
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"slices"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pagehash"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pageio"
)

const (
	logHeaderSize   = 32
	FrameHeaderSize = 24
	logMagic        = 0x377f0682 // the last bit says that checksums are of big-endian numbers
	logVersion      = 3007000
)

// Position is the last commit that was read in a log. It is zero if the log had none.
type Position struct {
	Salt     [8]byte
	Frames   uint32
	Last     [FrameHeaderSize]byte // the header of the last frame, with the checksum of all
	LastPage uint64                // the hash of its page
}

// FrameHeader precedes a page in the log. A transaction ends with a frame that also has the size of the database.
type FrameHeader [FrameHeaderSize]byte

// Page returns the number of the page.
func (h *FrameHeader) Page() uint32 { return binary.BigEndian.Uint32(h[:]) }

// PageCount returns the size of the database if the frame ends a transaction, and otherwise 0.
func (h *FrameHeader) PageCount() uint32 { return binary.BigEndian.Uint32(h[4:]) }

// Salt returns that of the log when the frame was written.
func (h *FrameHeader) Salt() [8]byte { return [8]byte(h[8:]) }

func (h *FrameHeader) isSummed() bool { return h.Salt() != [8]byte{} }

func (h *FrameHeader) sum() [2]uint32 { return readSum(h[16:]) }

// Cursor reads a log forwards, from its last restart on.
type Cursor struct {
	PageSize  int // 0: the log has no header, so it is empty
	bigEndian bool
	lacksSums bool // a committed frame has no checksum

	// up to the last commit that was read:
	Position
	Sum       [2]uint32
	PageCount uint32 // of the database
	Commits   uint32
}

// Begin reads the header of a log.
func Begin(log io.ReaderAt) (Cursor, error) {
	var header [logHeaderSize]byte
	if n, err := log.ReadAt(header[:], 0); n < len(header) {
		return Cursor{}, pageio.IgnoreEOF(err)
	}
	kind, size := binary.BigEndian.Uint32(header[:]), int(binary.BigEndian.Uint32(header[8:]))
	l := Cursor{PageSize: size, bigEndian: kind&1 == 1, Salt: [8]byte(header[16:]), Sum: readSum(header[24:])}
	if kind&^1 != logMagic || !dbformat.ValidPageSize(size) || l.add([2]uint32{}, header[:24]) != l.Sum {
		return Cursor{}, nil
	}
	return l, nil
}

// ReadCommitted goes on up to a frame that the index names as committed, and calls each with the pages. The error is ErrChanged if the
// log does not have these frames. After a large savepoint was rolled back, some versions of SQLite commit frames without salt and
// checksum (unsummed.go), and its readers trust the index. In a log with such frames, no checksum counts.
func (l *Cursor) ReadCommitted(log io.ReaderAt, last uint32, each func(page uint32)) error {
	buffer := pageio.Buffers.Get().(*[pageio.BufferSize]byte)
	defer pageio.Buffers.Put(buffer)
	size, isSound := FrameHeaderSize+l.PageSize, true
	for l.Frames < last {
		read := buffer[:size*int(min(last-l.Frames, uint32(len(buffer)/size)))]
		if n, err := log.ReadAt(read, l.Offset(l.Frames+1)); n < len(read) {
			return cmp.Or(pageio.IgnoreEOF(err), dbformat.ErrChanged)
		}
		for frame := range slices.Chunk(read, size) {
			h := FrameHeader(frame)
			if !l.owns(&h) {
				return dbformat.ErrChanged
			}
			l.lacksSums = l.lacksSums || h.Salt() != l.Salt
			isSound = isSound && l.add(l.add(l.Sum, frame[:8]), frame[FrameHeaderSize:]) == h.sum()
			if h.PageCount() > 0 {
				l.commit(frame, (*FrameHeader)(&l.Last).PageCount() > 0)
			}
			l.Frames, l.Last, l.Sum = l.Frames+1, h, h.sum()
			each(h.Page())
		}
	}
	if !isSound && !l.lacksSums {
		return dbformat.ErrChanged
	}
	return nil
}

// ReadValid goes on up to the last commit whose checksums are right, as SQLite does when it recovers a log.
func (l *Cursor) ReadValid(log io.ReaderAt, each func(page uint32)) error {
	if l.PageSize == 0 {
		return nil
	}
	frame, sum := make([]byte, FrameHeaderSize+l.PageSize), l.Sum
	var pages []uint32 // of the transaction
	for {
		if n, err := log.ReadAt(frame, l.Offset(l.Frames+uint32(len(pages))+1)); n < len(frame) {
			return pageio.IgnoreEOF(err)
		}
		h := FrameHeader(frame)
		if sum = l.add(l.add(sum, frame[:8]), frame[FrameHeaderSize:]); h.Salt() != l.Salt || h.Page() == 0 || h.sum() != sum {
			return nil
		}
		if pages = append(pages, h.Page()); h.PageCount() == 0 {
			continue
		}
		l.commit(frame, len(pages) == 1)
		for _, page := range pages {
			l.Frames++
			each(page)
		}
		l.Last, l.Sum, pages = h, sum, pages[:0]
	}
}

// commit counts a frame that ends a transaction. SQLite may repeat that frame to fill a sector, which is no further commit.
func (l *Cursor) commit(frame []byte, followsCommit bool) {
	h := FrameHeader(frame)
	hash := pagehash.Of(h.Page(), frame[FrameHeaderSize:])
	if !followsCommit || hash != l.LastPage {
		l.Commits++
	}
	l.PageCount, l.LastPage = h.PageCount(), hash
}

// ReadRest calls each with the frames after the last commit that was read, whether they are committed or not.
func (l *Cursor) ReadRest(log io.ReaderAt, each func(*FrameHeader)) error {
	for number := l.Frames + 1; l.PageSize > 0; number++ {
		h, isThere, err := l.header(log, number)
		if !isThere || !l.owns(&h) {
			return err
		}
		each(&h)
	}
	return nil
}

// CheckSalt returns ErrChanged if the log has restarted since its header was read.
func (l *Cursor) CheckSalt(log io.ReaderAt) error {
	if l.PageSize == 0 {
		return nil
	}
	if begun, err := Begin(log); err != nil || begun.Salt != l.Salt {
		return errors.Join(dbformat.ErrChanged, err)
	}
	return nil
}

// IsIntact reports whether frames were read, and the log still has the last one.
func (l *Cursor) IsIntact(log io.ReaderAt) (bool, error) {
	if l.Frames == 0 || l.PageSize == 0 {
		return false, nil
	}
	h, isThere, err := l.header(log, l.Frames)
	return isThere && h == l.Last, err
}

func (l *Cursor) header(log io.ReaderAt, number uint32) (h FrameHeader, isThere bool, err error) {
	n, err := log.ReadAt(h[:], l.Offset(number))
	return h, n == len(h), pageio.IgnoreEOF(err)
}

// owns reports whether a frame may be of this log, and not left from before its restart.
func (l *Cursor) owns(h *FrameHeader) bool {
	return h.Page() > 0 && (h.Salt() == l.Salt || !h.isSummed())
}

// Offset is where a frame begins. Frames have numbers from 1.
func (l *Cursor) Offset(number uint32) int64 {
	return logHeaderSize + int64(number-1)*int64(FrameHeaderSize+l.PageSize)
}

func (l *Cursor) add(sum [2]uint32, data []byte) [2]uint32 { return Checksum(l.bigEndian, sum, data) }

func readSum(raw []byte) [2]uint32 {
	return [2]uint32{binary.BigEndian.Uint32(raw), binary.BigEndian.Uint32(raw[4:])}
}

// Checksum continues a checksum as SQLite's log and index have it. It takes 8 bytes at a time.
func Checksum(bigEndian bool, sum [2]uint32, data []byte) [2]uint32 {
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
