package scrub

import (
	"context"
	"errors"
	"strings"

	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// pacedFile calls pace before each read.
type pacedFile struct {
	vfs.File
	pace func(bytes int) error
}

// ReadAt implements io.ReaderAt.
func (f pacedFile) ReadAt(data []byte, offset int64) (int, error) {
	if err := f.pace(len(data)); err != nil {
		return 0, err
	}
	return f.File.ReadAt(data, offset)
}

// pacedFS opens files whose reads are paced, and reach the disk.
type pacedFS struct {
	vfs.FS
	pace func(bytes int) error
	err  error // the first of pace
}

// Open implements vfs.FS.
func (p *pacedFS) Open(name string, options ...vfs.OpenOption) (vfs.File, error) {
	file, err := OpenUncached(p.FS, name, options...)
	if err != nil {
		return nil, err
	}
	return pacedFile{file, func(bytes int) error {
		if p.err == nil {
			p.err = p.pace(bytes)
		}
		return p.err
	}}, nil
}

// OpenUncached opens a file whose reads reach the disk.
func OpenUncached(files FS, path string, options ...vfs.OpenOption) (File, error) {
	file, err := files.Open(path, options...)
	if err != nil {
		return nil, err
	}
	dropCache(file)
	if strings.HasSuffix(path, logSuffix) {
		cacheByPage(file)
	}
	return file, nil
}

// read reads every block of a file. Pebble's readers verify the checksums.
func (d *Database) read(ctx context.Context, path, suffix string, pace func(int) error) error {
	opened, err := (&pacedFS{FS: d.fs, pace: pace}).Open(path)
	if err != nil {
		return err
	}
	readable, err := sstable.NewSimpleReadable(opened)
	if err != nil {
		return errors.Join(err, opened.Close())
	}
	if suffix == blobSuffix {
		return readBlobs(ctx, readable)
	}
	table, err := sstable.NewReader(ctx, readable, d.reading)
	if err != nil {
		_ = readable.Close()
		return err
	}
	defer table.Close()
	return table.ValidateBlockChecksums()
}

// checkedFile is a file whose reads say if they fail because of damage.
type checkedFile struct{ vfs.File }

// ReadAt implements io.ReaderAt.
func (f checkedFile) ReadAt(data []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(data, offset)
	return n, ReadError(err)
}
