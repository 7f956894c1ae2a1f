package slotlog

import (
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// diskSpool is a temporary file. It is never synced: the next process removes it.
type diskSpool struct {
	fs   vfs.FS
	path string
	file vfs.File
	size int64
}

func (d *stateDir) Spool() (Spool, error) {
	path := d.join(spoolDir, strconv.FormatUint(d.spools.Add(1), 10))
	file, err := d.fs.Create(path, spoolCategory)
	if err != nil {
		return nil, fmt.Errorf("cannot create spool %s: %w", path, err)
	}
	return &diskSpool{fs: d.fs, path: path, file: file}, nil
}

func (s *diskSpool) Write(p []byte) (int, error) {
	n, err := s.file.Write(p)
	s.size += int64(n)
	if err != nil {
		return n, fmt.Errorf("cannot write spool %s: %w", s.path, err)
	}
	return n, nil
}

func (s *diskSpool) Reader() (io.ReadCloser, error) {
	file, err := s.fs.Open(s.path)
	if err != nil {
		return nil, fmt.Errorf("cannot read spool %s: %w", s.path, err)
	}
	return file, nil
}

func (s *diskSpool) Size() int64 { return s.size }

func (s *diskSpool) Close() error {
	if err := errors.Join(s.file.Close(), s.fs.Remove(s.path)); err != nil {
		return fmt.Errorf("cannot remove spool %s: %w", s.path, err)
	}
	return nil
}
