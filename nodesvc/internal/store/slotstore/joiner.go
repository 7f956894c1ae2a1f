package slotstore

import (
	"io"
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// joinValues has Pebble join what Batch.Append has added to a value. The result is that of pebble.DefaultMerger, so the name, which
// is in each database, is the same. But reads get the newest part first, and the default copies all that it has for each older one.
var joinValues = &pebble.Merger{Name: pebble.DefaultMerger.Name, Merge: func(_, value []byte) (pebble.ValueMerger, error) {
	j := joiners.Get().(*joiner)
	j.buffer = j.buffer[:cap(j.buffer)]
	j.from = len(j.buffer)
	return j, j.MergeOlder(value)
}}

const (
	joinerSizeMin = 8 << 10
	joinerSizeMax = 256 << 10 // larger buffers are not used again
)

var joiners = sync.Pool{New: func() any { return &joiner{buffer: make([]byte, joinerSizeMin)} }}

// joiner joins the parts of a value. It implements pebble.ValueMerger.
type joiner struct {
	buffer []byte
	from   int // where the value begins in buffer. It ends with the buffer
}

// MergeNewer implements pebble.ValueMerger.
func (j *joiner) MergeNewer(value []byte) error {
	j.buffer = append(j.buffer, value...)
	return nil
}

// MergeOlder implements pebble.ValueMerger.
func (j *joiner) MergeOlder(value []byte) error {
	if len(value) > j.from {
		size := len(j.buffer) - j.from
		larger := make([]byte, 2*(size+len(value)))
		j.from = len(larger) - copy(larger[len(larger)-size:], j.buffer[j.from:])
		j.buffer = larger
	}
	j.from -= len(value)
	copy(j.buffer[j.from:], value)
	return nil
}

// Finish implements pebble.ValueMerger.
func (j *joiner) Finish(bool) ([]byte, io.Closer, error) { return j.buffer[j.from:], j, nil }

// Close is called when the value is no longer used.
func (j *joiner) Close() error {
	if cap(j.buffer) <= joinerSizeMax {
		joiners.Put(j)
	}
	return nil
}
