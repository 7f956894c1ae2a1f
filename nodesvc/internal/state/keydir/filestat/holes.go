package filestat

import (
	"os"
	"sort"
)

const (
	// sparseSizeMin is the size of a file from which it pays to ask where its holes are.
	sparseSizeMin = 256 << 10
	// holesMax is how many holes of a file are found at once. Further ones are read.
	holesMax = 4096
)

// Holes are the parts of a file that were never written, in their order. Storage engines reserve hundreds of megabytes that way.
//
// Linux counts reserved space as data once it is in the page cache. So all readers of a key's plain files leave the holes out: one that
// did not would make every later cut read them, too.
type Holes []span

// span is the bytes from an offset up to, not including, another.
type span struct{ from, to int64 }

// holesIn returns the holes that a reader of a part of a file meets, as they are now. It moves the file's offset.
func holesIn(file *os.File, part span, fileSize int64) (found Holes) {
	if fileSize < sparseSizeMin || !ReportsHoles(file) {
		return nil
	}
	for part.from < part.to && len(found) < holesMax {
		hole, exists := firstHole(file, span{part.from, fileSize}) // readahead may reach one beyond the part
		if !exists {
			break
		}
		found = append(found, hole)
		part.from = hole.to
	}
	if len(found) > 0 {
		StopReadahead(file)
	}
	return found
}

// Cover reports whether some bytes are all in a hole.
func (h Holes) Cover(at int64, size int) bool {
	i := sort.Search(len(h), func(i int) bool { return h[i].to > at })
	return i < len(h) && h[i].from <= at && at+int64(size) <= h[i].to
}

// SparseFile is a file whose holes are not read.
type SparseFile struct {
	File  *os.File
	Holes Holes
}

// ReadAt implements io.ReaderAt.
func (s SparseFile) ReadAt(buffer []byte, at int64) (int, error) {
	if !s.Holes.Cover(at, len(buffer)) {
		return s.File.ReadAt(buffer, at)
	}
	clear(buffer)
	return len(buffer), nil
}

// WithoutHoles returns a reader for the bytes of a file from an offset up to another. It moves the file's offset.
func WithoutHoles(file *os.File, from, to, fileSize int64) SparseFile {
	return SparseFile{file, holesIn(file, span{from, to}, fileSize)}
}
