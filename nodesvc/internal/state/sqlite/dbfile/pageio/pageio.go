// Package pageio writes pages into the file of a SQLite database, and has the buffers with which such files are read and written.
package pageio

import (
	"io"
	"iter"
	"sync"

	"github.com/stead-io/stead/internal/sqlite/dbformat"
)

// BufferSize is how many bytes of pages are read or written at once. It is a multiple of every page size.
const BufferSize = 256 << 10

// Buffers has values of type *[BufferSize]byte.
var Buffers = sync.Pool{New: func() any { return new([BufferSize]byte) }}

// pageWriter writes pages. Those that follow each other are written together.
type pageWriter struct {
	db     io.WriterAt
	buffer []byte
	end    int64 // where the next page goes that is written together with those in the buffer
}

// Write writes some pages of content, in that order.
func Write(db io.WriterAt, content dbformat.Content, numbers iter.Seq[uint32]) error {
	buffer := Buffers.Get().(*[BufferSize]byte)
	defer Buffers.Put(buffer)
	w, page := pageWriter{db: db, buffer: buffer[:0]}, make([]byte, content.PageSize())
	for number := range numbers {
		if err := content.ReadPage(number, page); err != nil {
			return err
		}
		if err := w.write(number, page); err != nil {
			return err
		}
	}
	return w.flush()
}

// All yields the numbers of all pages.
func All(content dbformat.Content) iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		for number := uint32(1); number <= content.PageCount() && yield(number); {
			number++
		}
	}
}

func (w *pageWriter) write(number uint32, page []byte) error {
	at := int64(number-1) * int64(len(page))
	if at != w.end || len(w.buffer)+len(page) > cap(w.buffer) {
		if err := w.flush(); err != nil {
			return err
		}
	}
	w.buffer, w.end = append(w.buffer, page...), at+int64(len(page))
	return nil
}

func (w *pageWriter) flush() error {
	_, err := w.db.WriteAt(w.buffer, w.end-int64(len(w.buffer)))
	w.buffer = w.buffer[:0]
	return err
}

// IgnoreEOF returns err, unless that is the end of a file.
func IgnoreEOF(err error) error {
	if err == io.EOF {
		return nil
	}
	return err
}
