package wal

import (
	"bytes"
	"encoding/binary"
	"testing"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
)

// logOf returns a log as SQLite writes it. Each transaction changes some pages.
func logOf(pageSize int, bigEndian bool, transactions ...[]uint32) []byte {
	order := binary.BigEndian
	log := make([]byte, logHeaderSize)
	order.PutUint32(log, logMagic)
	if bigEndian {
		log[3]++
	}
	order.PutUint32(log[4:], 3007000)
	order.PutUint32(log[8:], uint32(pageSize))
	copy(log[16:], "saltsalt")
	sum := Checksum(bigEndian, [2]uint32{}, log[:24])
	order.PutUint32(log[24:], sum[0])
	order.PutUint32(log[28:], sum[1])
	for _, pages := range transactions {
		for i, page := range pages {
			frame := make([]byte, FrameHeaderSize+pageSize)
			order.PutUint32(frame, page)
			if i == len(pages)-1 {
				order.PutUint32(frame[4:], 10)
			}
			copy(frame[8:], "saltsalt")
			frame[FrameHeaderSize] = byte(page)
			sum = Checksum(bigEndian, Checksum(bigEndian, sum, frame[:8]), frame[FrameHeaderSize:])
			order.PutUint32(frame[16:], sum[0])
			order.PutUint32(frame[20:], sum[1])
			log = append(log, frame...)
		}
	}
	return log
}

func TestFramesReadUpToTheLastCommit(t *testing.T) {
	for _, bigEndian := range []bool{false, true} {
		log := logOf(512, bigEndian, []uint32{1, 2}, []uint32{2, 3, 4})
		f := func(log []byte, want uint32) {
			t.Helper()
			l, err := Begin(bytes.NewReader(log))
			if l.PageSize != 512 || err != nil {
				t.Fatal(l, err)
			}
			if err := l.ReadValid(bytes.NewReader(log), func(uint32) {}); err != nil || l.Frames != want {
				t.Fatalf("%d frames are committed (%v), want %d", l.Frames, err, want)
			}
		}
		f(log, 5)
		f(log[:len(log)-1], 2)
		f(append(bytes.Clone(log), make([]byte, 1000)...), 5)
		log[logHeaderSize+4*(FrameHeaderSize+512)+100]++
		f(log, 2)
		log[logHeaderSize+100]++
		f(log, 0)
	}
}

func FuzzFrames(f *testing.F) {
	f.Add(logOf(512, false, []uint32{1, 2}, []uint32{2}), uint8(0))
	f.Add(logOf(512, true, []uint32{3}), uint8(0))
	f.Add(logOf(1024, false, []uint32{3}), uint8(1))
	f.Add([]byte("7\x7f\x06\x82"), uint8(3))
	f.Fuzz(func(t *testing.T, log []byte, count uint8) {
		l, err := Begin(bytes.NewReader(log))
		if l.PageSize == 0 || err != nil {
			return
		}
		trusting := l
		if err := trusting.ReadCommitted(bytes.NewReader(log), uint32(count), func(uint32) {}); err == nil && trusting.Frames != uint32(count) {
			t.Fatalf("%d frames were read, want %d", trusting.Frames, count)
		}
		last := uint32(0)
		err = l.ReadValid(bytes.NewReader(log), func(page uint32) {
			if last++; page == 0 || l.Frames != last {
				t.Fatalf("page %d in frame %d comes after frame %d", page, l.Frames, last-1)
			}
		})
		if err != nil {
			t.Fatal(err)
		}
		if l.Frames > last || l.Offset(l.Frames+1) > int64(len(log)) || l.Frames > 0 && (l.PageCount == 0 || l.Commits == 0) {
			t.Fatalf("%+v in %d bytes", l, len(log))
		}
	})
}

func FuzzHeaders(f *testing.F) {
	empty := EmptyIndex([8]byte{1}, 2)
	f.Add(empty[:])
	f.Add(append([]byte(dbformat.Magic), make([]byte, 100)...))
	f.Fuzz(func(t *testing.T, data []byte) {
		if h, err := dbformat.ParseHeader(data); err == nil && !dbformat.ValidPageSize(h.PageSize) {
			t.Fatalf("%+v", h)
		}
		if h, ok := ParseIndex(data); ok {
			empty := EmptyIndex(h.Salt(), h.Commits())
			if parsed, ok := ParseIndex(empty[:]); !ok || parsed.Salt() != h.Salt() || parsed.Commits() != h.Commits() || parsed.Frames() != 0 {
				t.Fatalf("an empty index like %x is %x", h, empty)
			}
		}
	})
}
