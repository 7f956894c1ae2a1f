package wal

import (
	"encoding/binary"
	"io"
	"sync"

	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pageio"
)

// Parts of the index of the log (the file -shm). Its numbers have the machine's byte order.
const (
	IndexHeaderSize = 48 // it is there twice
	readMarksAt     = 100
	readMarkCount   = 5
	indexInfoSize   = 136 // the two headers, and what checkpoints and readers write
	IndexBlockSize  = 32768
	BlockFrames     = 4096 // a block has the page number of each, and a hash table of twice that size
)

// markUnused is the value of a read mark that no reader has set.
const markUnused = ^uint32(0)

// IndexHeader says up to where the log is committed. It changes with each commit.
type IndexHeader [IndexHeaderSize]byte

func (h *IndexHeader) field(at int) uint32 { return binary.NativeEndian.Uint32(h[at:]) }

// IsValid reports whether a connection has written the header.
func (h *IndexHeader) IsValid() bool { return h[12] != 0 }

// Commits counts the commits since the index was made. It may wrap.
func (h *IndexHeader) Commits() uint32 { return h.field(8) }

// Frames returns the number of the last committed frame.
func (h *IndexHeader) Frames() uint32 { return h.field(16) }

// Sum returns the checksum of the log up to that frame.
func (h *IndexHeader) Sum() [2]uint32 { return [2]uint32{h.field(24), h.field(28)} }

// Salt returns that of the log.
func (h *IndexHeader) Salt() [8]byte { return [8]byte(h[32:40]) }

var nativeBigEndian = binary.NativeEndian.Uint16([]byte{0, 1}) == 1

// ParseIndex returns the header if both copies are equal and complete. They are not while one is being written.
func ParseIndex(info []byte) (h IndexHeader, ok bool) {
	if len(info) < 2*IndexHeaderSize || [IndexHeaderSize]byte(info) != [IndexHeaderSize]byte(info[IndexHeaderSize:]) {
		return h, false
	}
	h = IndexHeader(info)
	sum := Checksum(nativeBigEndian, [2]uint32{}, h[:40])
	return h, h.IsValid() && sum == [2]uint32{h.field(40), h.field(44)}
}

// NewIndexHeader returns the header for a log that is committed as far as it was read. Connections drop what they have cached when the
// header is another one. If the log is empty, the size of the database is the file's.
func NewIndexHeader(l *Cursor, commits uint32) (h IndexHeader) {
	order := binary.NativeEndian
	order.PutUint32(h[0:], logVersion)
	order.PutUint32(h[8:], commits)
	if h[12] = 1; l.bigEndian {
		h[13] = 1
	}
	order.PutUint16(h[14:], uint16(l.PageSize)|uint16(l.PageSize>>16))
	order.PutUint32(h[16:], l.Frames)
	order.PutUint32(h[20:], l.PageCount)
	order.PutUint32(h[24:], l.Sum[0])
	order.PutUint32(h[28:], l.Sum[1])
	copy(h[32:], l.Salt[:])
	sum := Checksum(nativeBigEndian, [2]uint32{}, h[:40])
	order.PutUint32(h[40:], sum[0])
	order.PutUint32(h[44:], sum[1])
	return h
}

// EmptyIndex is the first part of an index whose log is empty.
func EmptyIndex(salt [8]byte, commits uint32) (info [indexInfoSize]byte) {
	h := NewIndexHeader(&Cursor{Salt: salt}, commits)
	copy(info[:], h[:])
	copy(info[IndexHeaderSize:], h[:])
	for i := 1; i < readMarkCount; i++ {
		binary.NativeEndian.PutUint32(info[readMarksAt+4*i:], markUnused)
	}
	return info
}

var indexBlocks = sync.Pool{New: func() any { return new(indexBlock) }}

// LacksFrames reports whether an index lacks one of the frames up to last, from a block on.
func LacksFrames(index io.ReaderAt, from int, last uint32) (bool, error) {
	block := indexBlocks.Get().(*indexBlock)
	defer indexBlocks.Put(block)
	for number := from; last > 0 && number <= BlockOf(last); number++ {
		block.number = number
		if n, err := index.ReadAt(block.data[:], int64(number)*IndexBlockSize); n < IndexBlockSize {
			return false, pageio.IgnoreEOF(err) // a connection has emptied it
		}
		if !block.has(last) {
			return true, nil
		}
	}
	return false, nil
}

// indexBlock is the part of the index in which connections look up the frames of pages, for up to BlockFrames frames.
type indexBlock struct {
	number int
	data   [IndexBlockSize]byte
}

// BlockOf returns the number of the block that has a frame. The first one has fewer, because the header is in it.
func BlockOf(frame uint32) int { return int((frame + indexInfoSize/4 - 1) / BlockFrames) }

// start returns where the page numbers begin in the block, and the number of the frame before its first.
func (b *indexBlock) start() (at int, before uint32) {
	if b.number == 0 {
		return indexInfoSize, 0
	}
	return 0, uint32(b.number)*BlockFrames - indexInfoSize/4
}

// slot returns a place of the hash table. It has the position of a frame in the block, from 1, or 0.
func (b *indexBlock) slot(i uint32) []byte { return b.data[4*BlockFrames+2*(i%(2*BlockFrames)):][:2] }

// truncate removes the frames after one, which a transaction has left that was rolled back.
func (b *indexBlock) truncate(last uint32) {
	at, before := b.start()
	kept := max(last, before) - before
	clear(b.data[at+4*int(kept) : 4*BlockFrames])
	for i := range uint32(2 * BlockFrames) {
		if uint32(binary.NativeEndian.Uint16(b.slot(i))) > kept {
			clear(b.slot(i))
		}
	}
}

// has reports whether the hash table has each frame of the block once, up to the last one. To look each up would take too long, because
// the frames of one page all collide.
func (b *indexBlock) has(last uint32) bool {
	at, before := b.start()
	count, sum := min(last-before, uint32(BlockFrames-at/4)), uint32(0)
	for i := range uint32(2 * BlockFrames) {
		if position := uint32(binary.NativeEndian.Uint16(b.slot(i))); position <= count {
			sum += position
		}
	}
	return sum == count*(count+1)/2
}

// add enters the next frame.
func (b *indexBlock) add(frame, page uint32) {
	at, before := b.start()
	binary.NativeEndian.PutUint32(b.data[at+4*int(frame-before-1):], page)
	for i := page * 383; i != page*383+2*BlockFrames; i++ {
		if binary.NativeEndian.Uint16(b.slot(i)) == 0 {
			binary.NativeEndian.PutUint16(b.slot(i), uint16(frame-before))
			return
		}
	}
}
