package wal

import (
	"bufio"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"io"
	"os"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
	"github.com/stead-io/stead/nodesvc/internal/state/sqlite/dbfile/pageio"
)

// Restart writes the header of an empty log.
func (l *Cursor) Restart(log io.WriterAt, pageSize int) error {
	*l = Cursor{PageSize: pageSize}
	rand.Read(l.Salt[:])
	header := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, logMagic), logVersion)
	header = append(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(header, uint32(pageSize)), 0), l.Salt[:]...)
	l.Sum = l.add([2]uint32{}, header)
	_, err := log.WriteAt(appendSum(header, l.Sum), 0)
	return err
}

// Write writes a transaction after the last commit.
func (l *Cursor) Write(log io.WriterAt, content dbformat.Content, numbers []uint32) error {
	out := bufio.NewWriterSize(io.NewOffsetWriter(log, l.Offset(l.Frames+1)), pageio.BufferSize)
	page := make([]byte, l.PageSize)
	for i, number := range numbers {
		if err := content.ReadPage(number, page); err != nil {
			return err
		}
		if l.PageCount = 0; i == len(numbers)-1 {
			l.PageCount = content.PageCount()
		}
		header := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(make([]byte, 0, FrameHeaderSize), number), l.PageCount)
		l.Sum = l.add(l.add(l.Sum, header), page)
		_, _ = out.Write(appendSum(append(header, l.Salt[:]...), l.Sum)) // Flush returns the error
		_, _ = out.Write(page)
		l.Frames++
	}
	return out.Flush()
}

func appendSum(dst []byte, sum [2]uint32) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(dst, sum[0]), sum[1])
}

// AddToIndex enters the pages of the frames after last into the index. The entries that readers use keep their bytes.
func AddToIndex(index *os.File, last uint32, numbers []uint32) error {
	for len(numbers) > 0 {
		block := &indexBlock{number: BlockOf(last + 1)}
		offset := int64(block.number) * IndexBlockSize
		if _, err := index.ReadAt(block.data[:], offset); err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		block.truncate(last)
		for ; len(numbers) > 0 && BlockOf(last+1) == block.number; numbers = numbers[1:] {
			last++
			block.add(last, numbers[0])
		}
		at, _ := block.start()
		if _, err := index.WriteAt(block.data[at:], offset+int64(at)); err != nil {
			return err
		}
	}
	return nil
}
