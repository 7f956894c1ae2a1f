//go:build e2e && linux

package e2e

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/cockroachdb/pebble/v2/record"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/blob"
	tableblock "github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/sstable/colblk"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/klauspost/compress/s2"

	"github.com/stead-io/stead/tests/wait"
)

// scan is a search for markers in all files below a directory. It knows nothing of what was deleted: it decodes every entry of Pebble's
// files, and what Stead has compressed in these.
type scan struct {
	markers [][]byte
	// found has a file for each kind of place: "bytes" of a file as it is, a "table", "blob" or "wal" of Pebble, and "s2" in one of these.
	// Kinds with " only" say that the bytes of the file show no such marker.
	found map[string]string
	files []string // in which anything was found, below the directory
}

// scanFiles repeats the search if Pebble was writing a file, which therefore cannot be decoded.
func scanFiles(t *testing.T, dir string, markers ...string) (s *scan) {
	t.Helper()
	var err error
	isWhole := wait.Within(wait.Limit, func() bool {
		s = &scan{found: map[string]string{}}
		for _, marker := range markers {
			s.markers = append(s.markers, []byte(marker))
		}
		err = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || !entry.Type().IsRegular() {
				return err
			}
			return s.file(t.Context(), path, strings.TrimPrefix(path, dir+"/"))
		})
		return err == nil
	})
	if !isWhole {
		t.Fatalf("cannot search %s: %v", dir, err)
	}
	return s
}

func (s *scan) file(ctx context.Context, path, name string) error {
	raw, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	look := func(kind string, data []byte) {
		for _, marker := range s.markers {
			if !bytes.Contains(data, marker) {
				continue
			}
			if s.found[kind] = name; !bytes.Contains(raw, marker) {
				s.found[kind+" only"] = name
			}
			if !slices.Contains(s.files, name) {
				s.files = append(s.files, name)
			}
		}
	}
	look("bytes", raw)
	kind, decode := "", func(context.Context, []byte, string, func([]byte)) error { return nil }
	switch filepath.Ext(path) {
	case ".sst", ".dbtmp":
		kind, decode = "table", tableValues
	case ".blob":
		kind, decode = "blob", blobValues
	case ".log":
		kind, decode = "wal", walValues
	}
	return decode(ctx, raw, path, func(value []byte) {
		look(kind, value)
		unpack(value, func(unpacked []byte) { look("s2", unpacked) })
	})
}

func (s *scan) kinds() []string { return slices.Sorted(maps.Keys(s.found)) }

// unpack decodes what S2 has compressed at the end of a value, or of each part of a record about several files. Before it is only a head.
func unpack(value []byte, use func([]byte)) {
	const headMax, logHead, filesCommitted = 160, 25, 8
	for i := range min(len(value), headMax) {
		if size, err := s2.DecodedLen(value[i:]); err == nil && size < 4<<20 {
			if unpacked, err := s2.Decode(nil, value[i:]); err == nil {
				use(unpacked)
			}
		}
	}
	if len(value) < logHead+4 || value[logHead] != 1 || value[logHead+1] != filesCommitted {
		return
	}
	rest := value[min(len(value), logHead+4+int(binary.BigEndian.Uint16(value[logHead+2:]))):]
	for len(rest) > 4 && int(binary.BigEndian.Uint32(rest)) <= len(rest)-4 {
		end := 4 + binary.BigEndian.Uint32(rest)
		unpack(rest[4:end], use)
		rest = rest[end:]
	}
}

func tableValues(ctx context.Context, raw []byte, _ string, use func([]byte)) error {
	reader, err := sstable.NewMemReader(raw, sstable.ReaderOptions{
		Comparer: pebble.DefaultComparer, Merger: pebble.DefaultMerger, KeySchemas: (&pebbleDefaults).MakeReaderOptions().KeySchemas,
	})
	if err != nil {
		return err
	}
	defer reader.Close()
	entries, err := reader.NewIter(sstable.NoTransforms, nil, nil, sstable.DebugHandlesBlobContext)
	if err != nil {
		return err
	}
	for entry := entries.First(); entry != nil && err == nil && ctx.Err() == nil; entry = entries.Next() {
		var value []byte
		value, _, err = entry.Value(nil)
		use(entry.K.UserKey)
		use(value)
	}
	return errors.Join(err, entries.Close())
}

var pebbleDefaults = *pebble.DefaultOptions()

func blobValues(ctx context.Context, raw []byte, _ string, use func([]byte)) error {
	readable, err := sstable.NewSimpleReadable(vfs.NewMemFile(raw))
	if err != nil {
		return err
	}
	reader, err := blob.NewFileReader(ctx, readable, blob.FileReaderOptions{})
	if err != nil {
		return err
	}
	index, err := reader.ReadIndexBlock(ctx, tableblock.NoReadEnv, nil)
	if err != nil {
		return err
	}
	defer index.Release()
	var blocks, values colblk.BlockDecoder
	blocks.Init(index.BlockData(), 4)
	offsets := colblk.DecodeColumn(&blocks, 1, blocks.Rows()+1, colblk.DataTypeUint, colblk.DecodeUnsafeUints)
	for i := range blocks.Rows() {
		handle := tableblock.Handle{Offset: offsets.At(i), Length: offsets.At(i+1) - offsets.At(i) - tableblock.TrailerLen}
		read, err := reader.ReadValueBlock(ctx, tableblock.NoReadEnv, nil, handle)
		if err != nil {
			return err
		}
		values.Init(read.BlockData(), 0)
		for j, column := 0, values.RawBytes(0); j < values.Rows(); j++ {
			use(column.At(j))
		}
		read.Release()
	}
	return nil
}

// walValues reads as far as the log is valid. What an earlier use of the file has left after that is not compressed by Pebble, and the
// search of its bytes finds the markers that S2 leaves as they are.
func walValues(_ context.Context, raw []byte, path string, use func([]byte)) error {
	number, _ := strconv.ParseUint(strings.TrimSuffix(filepath.Base(path), ".log"), 10, 64)
	records := readerFor(record.NewReader, bytes.NewReader(raw), number)
	for {
		next, err := records.Next()
		if err != nil {
			return nil
		}
		batch, err := io.ReadAll(next)
		if err != nil || len(batch) < batchrepr.HeaderLen {
			return nil
		}
		for entries := batchrepr.Read(batch); ; {
			_, _, value, ok, _ := entries.Next()
			if !ok {
				break
			}
			use(value)
		}
	}
}

// readerFor calls a function whose type of numbers Pebble does not export.
func readerFor[Number ~uint64](open func(io.Reader, Number) *record.Reader, r io.Reader, number uint64) *record.Reader {
	return open(r, Number(number))
}
