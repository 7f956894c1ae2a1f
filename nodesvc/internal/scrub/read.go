package scrub

import (
	"context"
	"errors"

	"github.com/cockroachdb/pebble/v2/objstorage"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/blob"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/sstable/colblk"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/stead-io/stead/nodesvc/sticky"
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
	file, err := p.FS.Open(name, options...)
	if err != nil {
		return nil, err
	}
	dropCache(file)
	return pacedFile{file, func(bytes int) error {
		if p.err == nil {
			p.err = p.pace(bytes)
		}
		return p.err
	}}, nil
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

// The layout of the index of a file of large values, as Pebble's package blob describes it. Pebble exports no way to list the blocks.
const (
	indexHeaderSize = 4
	offsetsColumn   = 1
)

func readBlobs(ctx context.Context, readable objstorage.Readable) error {
	defer readable.Close()
	blobs, err := blob.NewFileReader(ctx, readable, blob.FileReaderOptions{})
	if err != nil {
		return err
	}
	index, err := blobs.ReadIndexBlock(ctx, block.NoReadEnv, nil)
	if err != nil {
		return err
	}
	defer index.Release()
	var columns colblk.BlockDecoder
	columns.Init(index.BlockData(), indexHeaderSize)
	offsets := colblk.DecodeColumn(&columns, offsetsColumn, columns.Rows()+1, colblk.DataTypeUint, colblk.DecodeUnsafeUints)
	for i := range columns.Rows() {
		from, to := offsets.At(i), offsets.At(i+1)
		values, err := blobs.ReadValueBlock(ctx, block.NoReadEnv, nil, block.Handle{Offset: from, Length: to - from - block.TrailerLen})
		if err != nil {
			return err
		}
		values.Release()
	}
	return nil
}

// checkBlobs returns an error if a file of large values, which was opened with err, is missing or has a damaged footer. It closes the
// file then. The error hides its cause: if Pebble knew that, it would panic, also in a compaction.
func checkBlobs(path string, file vfs.File, err error) error {
	if err == nil {
		var readable objstorage.Readable
		if readable, err = sstable.NewSimpleReadable(file); err == nil {
			_, err = blob.NewFileReader(context.Background(), readable, blob.FileReaderOptions{})
		}
		if err == nil {
			return nil
		}
		_ = file.Close()
	}
	if errors.Is(classify(path, err), sticky.ErrDamaged) {
		return damaged(path, errors.New(err.Error()))
	}
	return err
}

// checkedFile is a file whose reads say if they fail because of damage.
type checkedFile struct{ vfs.File }

// ReadAt implements io.ReaderAt.
func (f checkedFile) ReadAt(data []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(data, offset)
	return n, ReadError(err)
}
