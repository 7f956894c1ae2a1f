//go:build linux

package dbfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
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
	sum := checksum(bigEndian, [2]uint32{}, log[:24])
	order.PutUint32(log[24:], sum[0])
	order.PutUint32(log[28:], sum[1])
	for _, pages := range transactions {
		for i, page := range pages {
			frame := make([]byte, frameHeaderSize+pageSize)
			order.PutUint32(frame, page)
			if i == len(pages)-1 {
				order.PutUint32(frame[4:], 10)
			}
			copy(frame[8:], "saltsalt")
			frame[frameHeaderSize] = byte(page)
			sum = checksum(bigEndian, checksum(bigEndian, sum, frame[:8]), frame[frameHeaderSize:])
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
			l, err := beginFrames(bytes.NewReader(log))
			if l.pageSize != 512 || err != nil {
				t.Fatal(l, err)
			}
			if err := l.readValid(bytes.NewReader(log), func(uint32) {}); err != nil || l.Frames != want {
				t.Fatalf("%d frames are committed (%v), want %d", l.Frames, err, want)
			}
		}
		f(log, 5)
		f(log[:len(log)-1], 2)
		f(append(bytes.Clone(log), make([]byte, 1000)...), 5)
		log[logHeaderSize+4*(frameHeaderSize+512)+100]++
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
		l, err := beginFrames(bytes.NewReader(log))
		if l.pageSize == 0 || err != nil {
			return
		}
		trusting := l
		if err := trusting.readCommitted(bytes.NewReader(log), uint32(count), func(uint32) {}); err == nil && trusting.Frames != uint32(count) {
			t.Fatalf("%d frames were read, want %d", trusting.Frames, count)
		}
		last := uint32(0)
		err = l.readValid(bytes.NewReader(log), func(page uint32) {
			if last++; page == 0 || l.Frames != last {
				t.Fatalf("page %d in frame %d comes after frame %d", page, l.Frames, last-1)
			}
		})
		if err != nil {
			t.Fatal(err)
		}
		if l.Frames > last || l.offset(l.Frames+1) > int64(len(log)) || l.Frames > 0 && (l.pageCount == 0 || l.commits == 0) {
			t.Fatalf("%+v in %d bytes", l, len(log))
		}
	})
}

func FuzzHeaders(f *testing.F) {
	empty := emptyIndex([8]byte{1}, 2)
	f.Add(empty[:])
	f.Add(append([]byte(dbformat.Magic), make([]byte, 100)...))
	f.Fuzz(func(t *testing.T, data []byte) {
		if h, err := dbformat.ParseHeader(data); err == nil && !dbformat.ValidPageSize(h.PageSize) {
			t.Fatalf("%+v", h)
		}
		if h, ok := parseIndex(data); ok {
			empty := emptyIndex(h.salt(), h.commits())
			if parsed, ok := parseIndex(empty[:]); !ok || parsed.salt() != h.salt() || parsed.commits() != h.commits() || parsed.frames() != 0 {
				t.Fatalf("an empty index like %x is %x", h, empty)
			}
		}
	})
}

func FuzzJournal(f *testing.F) {
	header := append([]byte(journalMagic), 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 3, 0, 0, 2, 0, 0, 0, 2, 0)
	f.Add(append(append(append(header, make([]byte, 512-len(header))...), 0, 0, 0, 2), make([]byte, 516)...))
	f.Fuzz(func(t *testing.T, data []byte) {
		j, err := readJournal(bytes.NewReader(data))
		if err != nil {
			t.Fatal(err)
		}
		if j == nil {
			return
		}
		for number, at := range j.pages {
			if number == 0 || number > j.pageCount || at+int64(j.pageSize) > int64(len(data)) {
				t.Fatalf("page %d of %d is at %d of %d bytes", number, j.pageCount, at, len(data))
			}
		}
	})
}

func FuzzStructure(f *testing.F) {
	page := make([]byte, 512)
	if err := Empty(512).ReadPage(1, page); err != nil {
		f.Fatal(err)
	}
	f.Add(page)
	f.Fuzz(func(t *testing.T, data []byte) {
		content := &copyOf{pageSize: 512, pages: slices.Collect(slices.Chunk(append(data, 0), 512))}
		if err := CheckStructure(content); err != nil && !errors.Is(err, dbformat.ErrDamaged) {
			t.Fatal(err)
		}
	})
}
