package dbformat

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"
)

// WholeFile is a database in a file that no other process uses, and without a log. It implements Content.
type WholeFile struct {
	file      *os.File
	pageSize  int
	pageCount uint32
}

// ErrEmpty says that a file has no pages, as SQLite leaves it when nothing was written to a new database.
var ErrEmpty = errors.New("the database is empty")

// NewWholeFile returns the database in an open file. The error is ErrEmpty or wraps ErrDamaged if it has none.
func NewWholeFile(file *os.File) (*WholeFile, error) {
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	if info.Size() == 0 {
		return nil, ErrEmpty
	}
	head := make([]byte, min(info.Size(), HeaderSize))
	if _, err := file.ReadAt(head, 0); err != nil {
		return nil, err
	}
	pageSize, err := PageSizeOf(head)
	if err != nil {
		return nil, err
	}
	pages := info.Size() / int64(pageSize)
	if info.Size()%int64(pageSize) != 0 || pages > math.MaxUint32 {
		return nil, fmt.Errorf("%w: its %d bytes are no whole number of pages", ErrDamaged, info.Size())
	}
	return &WholeFile{file: file, pageSize: pageSize, pageCount: uint32(pages)}, nil
}

// PageSize implements Content.
func (f *WholeFile) PageSize() int { return f.pageSize }

// PageCount implements Content.
func (f *WholeFile) PageCount() uint32 { return f.pageCount }

// Size returns the number of bytes.
func (f *WholeFile) Size() int64 { return int64(f.pageSize) * int64(f.pageCount) }

// ReadPage implements Content.
func (f *WholeFile) ReadPage(number uint32, dst []byte) error {
	_, err := f.file.ReadAt(dst, int64(number-1)*int64(f.pageSize))
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return err
}
