package dbfile

import (
	"bufio"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"io"

	"github.com/stead-io/stead/internal/sqlite/dbdisk"
	"github.com/stead-io/stead/internal/sqlite/dbformat"
)

// append commits pages to the log, as a connection does: readers that have begun keep their state. The File has the writer's lock, and
// has read the whole log.
func (w *wal) append(content dbformat.Content, numbers []uint32) error {
	if w.log.File == nil || !w.header.isValid() {
		return dbdisk.ErrBusy // connections use a log that was deleted
	}
	l := w.frames
	if l.sum = w.header.sum(); l.Frames == 0 {
		if err := l.restart(w.log, content.PageSize()); err != nil {
			return err
		}
	}
	before := l.Frames
	if err := l.write(w.log, content, numbers); err != nil {
		return err
	}
	if err := w.indexFrames(before, numbers); err != nil {
		return err
	}
	header := newIndexHeader(&l, w.header.commits()+1)
	if _, err := w.index.WriteAt(header[:], indexHeaderSize); err != nil { // readers begin with the first copy
		return err
	}
	_, err := w.index.WriteAt(header[:], 0)
	return err
}

// restart writes the header of an empty log.
func (l *frames) restart(log io.WriterAt, pageSize int) error {
	*l = frames{pageSize: pageSize}
	rand.Read(l.Salt[:])
	header := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, logMagic), logVersion)
	header = append(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(header, uint32(pageSize)), 0), l.Salt[:]...)
	l.sum = l.add([2]uint32{}, header)
	_, err := log.WriteAt(appendSum(header, l.sum), 0)
	return err
}

// write writes a transaction after the last commit.
func (l *frames) write(log io.WriterAt, content dbformat.Content, numbers []uint32) error {
	out := bufio.NewWriterSize(io.NewOffsetWriter(log, l.offset(l.Frames+1)), pageBufferSize)
	page := make([]byte, l.pageSize)
	for i, number := range numbers {
		if err := content.ReadPage(number, page); err != nil {
			return err
		}
		if l.pageCount = 0; i == len(numbers)-1 {
			l.pageCount = content.PageCount()
		}
		header := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(make([]byte, 0, frameHeaderSize), number), l.pageCount)
		l.sum = l.add(l.add(l.sum, header), page)
		_, _ = out.Write(appendSum(append(header, l.Salt[:]...), l.sum)) // Flush returns the error
		_, _ = out.Write(page)
		l.Frames++
	}
	return out.Flush()
}

func appendSum(dst []byte, sum [2]uint32) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(dst, sum[0]), sum[1])
}

// indexFrames enters the pages of the frames after last into the index. The entries that readers use keep their bytes.
func (w *wal) indexFrames(last uint32, numbers []uint32) error {
	for len(numbers) > 0 {
		block := &indexBlock{number: blockOf(last + 1)}
		offset := int64(block.number) * indexBlockSize
		if _, err := w.index.ReadAt(block.data[:], offset); err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		block.truncate(last)
		for ; len(numbers) > 0 && blockOf(last+1) == block.number; numbers = numbers[1:] {
			last++
			block.add(last, numbers[0])
		}
		at, _ := block.start()
		if _, err := w.index.WriteAt(block.data[at:], offset+int64(at)); err != nil {
			return err
		}
	}
	return nil
}
