package scrub

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/blob"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/sstable/colblk"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/stead-io/stead/nodesvc/internal/sticky"
)

const (
	// The layout of the index of a file of large values, as Pebble's package blob describes it. Pebble exports no way to list the blocks.
	indexHeaderSize = 4
	offsetsColumn   = 1
	// searchedMax is the size up to which Pebble gets to see a damaged block.
	searchedMax = 8 << 10
)

// listBlocks opens a file of large values, and returns its blocks.
func listBlocks(ctx context.Context, readable objstorage.Readable) (blobs *blob.FileReader, blocks []block.Handle, err error) {
	if blobs, err = blob.NewFileReader(ctx, readable, blob.FileReaderOptions{}); err != nil {
		return nil, nil, err
	}
	index, err := blobs.ReadIndexBlock(ctx, block.NoReadEnv, nil)
	if err != nil {
		return nil, nil, err
	}
	defer index.Release()
	var columns colblk.BlockDecoder
	columns.Init(index.BlockData(), indexHeaderSize)
	offsets := colblk.DecodeColumn(&columns, offsetsColumn, columns.Rows()+1, colblk.DataTypeUint, colblk.DecodeUnsafeUints)
	for i := range columns.Rows() {
		blocks = append(blocks, block.Handle{Offset: offsets.At(i), Length: offsets.At(i+1) - offsets.At(i) - block.TrailerLen})
	}
	return blobs, blocks, nil
}

func readBlobs(ctx context.Context, readable objstorage.Readable) error {
	defer readable.Close()
	blobs, blocks, err := listBlocks(ctx, readable)
	for i := 0; err == nil && i < len(blocks); i++ {
		var values block.BufferHandle
		if values, err = blobs.ReadValueBlock(ctx, block.NoReadEnv, nil, blocks[i]); err == nil {
			values.Release()
		}
	}
	return err
}

// findMissingBlobs looks for the files of large values that the manifest names. Pebble misses only tables when it opens a database, and
// panics when a compaction reads such a file.
func (in *inspection) findMissingBlobs(options *pebble.Options) {
	if in.damage != nil || in.manifest == "" {
		return
	}
	listed := *in
	listed.records = map[string][][]byte{in.manifest: in.records[in.manifest]}
	db, err := listed.openSound(options)
	if err != nil {
		return // the real opening says why
	}
	defer sticky.ClosePebble(db) //nolint:errcheck // it was only read
	for blobs := range db.DebugCurrentVersion().BlobFiles.All() {
		if name := (file{uint64(blobs.Physical.FileNum), blobSuffix}).name(); !in.has(name) {
			in.found(name, errMissing)
		}
	}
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
	if errors.Is(Classify(path, err), sticky.ErrDamaged) {
		return damaged(path, errors.New(err.Error()))
	}
	return err
}

// blobFile verifies large blocks before Pebble does. After a wrong checksum, Pebble tries 300,000 bits for one that has flipped, at each
// read. For a value of 16 MiB that takes minutes.
type blobFile struct {
	vfs.File
	path string
}

// ReadAt implements io.ReaderAt.
func (f blobFile) ReadAt(data []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(data, offset)
	if err != nil || n <= searchedMax {
		return n, err
	}
	length, sums := n-block.TrailerLen, block.Checksummer{Type: block.ChecksumTypeCRC32c}
	if sums.Checksum(data[:length], data[length]) == binary.LittleEndian.Uint32(data[length+1:]) {
		return n, nil
	}
	if readable, err := sstable.NewSimpleReadable(f.File); err == nil { // only a block ends with a checksum
		if _, blocks, _ := listBlocks(context.Background(), readable); slices.Contains(blocks, block.Handle{Offset: uint64(offset), Length: uint64(length)}) {
			return 0, fmt.Errorf("%w: the block at byte %d of %s has a wrong checksum", pebble.ErrCorruption, offset, f.path)
		}
	}
	return n, nil
}
