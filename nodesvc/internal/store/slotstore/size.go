package slotstore

import (
	"github.com/cockroachdb/pebble/v2"

	"github.com/stead-io/stead/api"
)

// Size adds up this many entries of a slot, or bytes.
const (
	sizeEntries = 256
	sizeBytes   = 256 << 10
)

func (s *pebbleStore) Size(slot api.Slot) uint64 {
	if s.Err() != nil {
		return 0
	}
	size, all, err := s.db.sizeOfFirst(slot)
	if err == nil && !all {
		var inFiles uint64
		inFiles, err = s.db.pebble.EstimateDiskUsage(slotRange(slot))
		size = max(size, inFiles)
	}
	if err != nil {
		return 0 // a move will report the error
	}
	return size + s.blobs.sizeOf(slot)
}

// sizeOfFirst returns the size of a slot's first entries; all reports whether there are no more.
func (d *database) sizeOfFirst(slot api.Slot) (size uint64, all bool, err error) {
	from, to := slotRange(slot)
	entries, err := d.pebble.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: to, UseL6Filters: true})
	if err != nil {
		return 0, false, err
	}
	// A slot without a header counts as empty, which the Bloom filter tells. First would read a block that may have a large value.
	count, more := 0, entries.SeekPrefixGE(headerKey(slot)) && entries.First()
	for ; more && count < sizeEntries && size < sizeBytes; more = entries.Next() {
		value := entries.LazyValue()
		size += uint64(len(entries.Key()) + value.Len())
		count++
	}
	return size, !more, entries.Close()
}
