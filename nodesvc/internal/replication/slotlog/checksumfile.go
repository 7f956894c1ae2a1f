package slotlog

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/stead-io/stead/api/ownership"
)

// ErrDamaged says that a file does not have the content that was written to it.
var ErrDamaged = errors.New("the file is damaged")

// The file of a saved state consists of stateMagic, seq (u64), digest (u64) and a checksum, then blocks: length (u32), bytes and
// a checksum. The last block is empty. Each checksum is the CRC-32C of the file up to there, without the earlier checksums, so a
// missing block is noticed too.
const (
	stateMagic     = "stdstat1"
	stateHeadSize  = len(stateMagic) + 8 + 8
	stateBlockSize = 64 << 10 // bytes, at most
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// blockWriter writes the file of a saved state.
type blockWriter struct {
	w      io.Writer
	sum    uint32
	buffer []byte
}

func (w *blockWriter) head(seq ownership.Seq, digest uint64) error {
	w.buffer = append(w.buffer[:0], stateMagic...)
	w.buffer = binary.BigEndian.AppendUint64(w.buffer, uint64(seq))
	w.buffer = binary.BigEndian.AppendUint64(w.buffer, digest)
	return w.flush()
}

// Write writes p in blocks.
func (w *blockWriter) Write(p []byte) (written int, err error) {
	for written < len(p) {
		block := p[written:min(written+stateBlockSize, len(p))]
		if err := w.block(block); err != nil {
			return written, err
		}
		written += len(block)
	}
	return written, nil
}

func (w *blockWriter) end() error { return w.block(nil) }

func (w *blockWriter) block(data []byte) error {
	w.buffer = binary.BigEndian.AppendUint32(w.buffer[:0], uint32(len(data)))
	w.buffer = append(w.buffer, data...)
	return w.flush()
}

func (w *blockWriter) flush() error {
	w.sum = crc32.Update(w.sum, castagnoli, w.buffer)
	w.buffer = binary.BigEndian.AppendUint32(w.buffer, w.sum)
	_, err := w.w.Write(w.buffer)
	return err
}

// blockReader reads what blockWriter wrote. It returns only bytes that it has checked.
type blockReader struct {
	path string
	file io.Closer
	r    *bufio.Reader
	sum  uint32
	rest []byte // of the current block
	err  error
}

func (r *blockReader) head() (ownership.Seq, uint64, error) {
	head, err := r.part(stateHeadSize)
	if err != nil {
		return 0, 0, err
	}
	if string(head[:len(stateMagic)]) != stateMagic {
		return 0, 0, r.damaged("it does not begin as a state does")
	}
	if err := r.check(); err != nil {
		return 0, 0, err
	}
	fields := head[len(stateMagic):]
	return ownership.Seq(binary.BigEndian.Uint64(fields)), binary.BigEndian.Uint64(fields[8:]), nil
}

func (r *blockReader) Read(p []byte) (int, error) {
	if len(r.rest) == 0 && r.err == nil {
		r.rest, r.err = r.block()
	}
	if len(r.rest) == 0 {
		return 0, r.err
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

// block returns the next block, or io.EOF for the last one.
func (r *blockReader) block() ([]byte, error) {
	length, err := r.part(4)
	if err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(length)
	if size > stateBlockSize {
		return nil, r.damaged("a block has %d bytes", size)
	}
	block, err := r.part(int(size))
	if err == nil {
		err = r.check()
	}
	if err != nil {
		return nil, err
	}
	if size > 0 {
		return block, nil
	}
	if _, err := r.r.ReadByte(); err != io.EOF {
		return nil, r.damaged("there is data after its end")
	}
	return nil, io.EOF
}

// part reads bytes that the next checksum includes.
func (r *blockReader) part(size int) ([]byte, error) {
	data := make([]byte, size)
	if _, err := io.ReadFull(r.r, data); err != nil {
		return nil, r.readError(err)
	}
	r.sum = crc32.Update(r.sum, castagnoli, data)
	return data, nil
}

func (r *blockReader) check() error {
	var sum [4]byte
	if _, err := io.ReadFull(r.r, sum[:]); err != nil {
		return r.readError(err)
	}
	if binary.BigEndian.Uint32(sum[:]) != r.sum {
		return r.damaged("a checksum is wrong")
	}
	return nil
}

func (r *blockReader) readError(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return r.damaged("it ends too early")
	}
	return fmt.Errorf("cannot read state %s: %w", r.path, err)
}

func (r *blockReader) damaged(format string, args ...any) error {
	return fmt.Errorf("cannot read state %s: %w: %s", r.path, ErrDamaged, fmt.Sprintf(format, args...))
}

func (r *blockReader) Close() error { return r.file.Close() }
