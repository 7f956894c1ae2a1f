package slotstore

import (
	"bytes"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// Limits of the valueCache, which has at most 16 MiB besides the headers of slots.
const (
	cacheShards    = 256
	cachedValueMax = 1 << 10  // bytes
	generationSize = 32 << 10 // bytes; a shard has two
	entrySize      = 64       // bytes that an entry counts for besides its key and value
)

// valueCache has small values that were read recently, such as the headers of slots. To find one in Pebble takes several times as long,
// even in its memory. The cache never has another value than the database: every batch passes commit.
type valueCache [cacheShards]cacheShard

// cacheShard has the values of some slots, by their keys in the database.
type cacheShard struct {
	mu           sync.Mutex
	newer, older map[string][]byte
	headers      [][]byte // by the first byte of the slot's number; each record needs one
	size         int      // bytes that were added to newer
	writing      int      // batches that are being committed: meanwhile, readers add nothing
	written      uint64   // batches so far
}

// shardOf returns the shard of a key, or nil if it belongs to no slot.
func (c *valueCache) shardOf(key []byte) *cacheShard {
	if len(key) < slotPrefixSize || key[0] != slotRecords {
		return nil
	}
	return &c[key[slotPrefixSize-1]]
}

// get returns a value, which must not be changed. If there is none, the caller may read the database and pass since on to add.
func (s *cacheShard) get(key []byte) (value []byte, since uint64, found bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if header := s.header(key); header != nil {
		return *header, s.written, *header != nil
	}
	if value, found = s.newer[string(key)]; !found {
		if value, found = s.older[string(key)]; found {
			delete(s.older, string(key))
			s.put(key, value)
		}
	}
	return value, s.written, found
}

// add keeps a copy of a value, unless a batch may have replaced it since get.
func (s *cacheShard) add(key, value []byte, since uint64) {
	if len(value) > cachedValueMax {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.writing == 0 && s.written == since {
		s.put(key, bytes.Clone(value))
	}
}

// header returns where the value of a key is kept if that is the header of a slot, and nil otherwise.
func (s *cacheShard) header(key []byte) *[]byte {
	if len(key) != slotPrefixSize+1 || key[slotPrefixSize] != partHeader {
		return nil
	}
	for len(s.headers) <= int(key[1]) {
		s.headers = append(s.headers, nil)
	}
	return &s.headers[key[1]]
}

func (s *cacheShard) put(key, value []byte) {
	if header := s.header(key); header != nil {
		*header = value
		return
	}
	size := entrySize + len(key) + len(value)
	if s.newer == nil || s.size+size > generationSize {
		s.newer, s.older, s.size = make(map[string][]byte), s.newer, 0
	}
	s.newer[string(key)] = value
	s.size += size
}

// remove removes a key from both generations. Both may have it, if two readers have added it.
func (s *cacheShard) remove(key []byte) (found bool) {
	if header := s.header(key); header != nil {
		found, *header = *header != nil, nil
		return found
	}
	_, found = s.older[string(key)]
	delete(s.older, string(key))
	if value, found := s.newer[string(key)]; found {
		delete(s.newer, string(key))
		s.size -= entrySize + len(key) + len(value)
		return true
	}
	return found
}

// commit calls write, which commits a batch for at most one slot. Meanwhile the cache lacks what the batch changes. Afterwards it has the
// new values of the keys that it had.
func (c *valueCache) commit(batch *pebble.Batch, write func() error) error {
	changes := batch.Reader()
	_, first, _, _, _ := changes.Next() // begin meets the same error
	shard := c.shardOf(first)
	if shard == nil {
		return write()
	}
	renewed, err := shard.begin(batch)
	var committed []Entry
	defer func() { shard.end(committed) }()
	if err == nil {
		err = write()
	}
	if err == nil {
		committed = renewed
	}
	return err
}

// begin removes what a batch changes, and returns the new values to keep. A pointer is no value.
func (s *cacheShard) begin(batch *pebble.Batch) (renewed []Entry, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writing++
	for changes := batch.Reader(); ; {
		kind, key, value, ok, err := changes.Next()
		if !ok {
			return renewed, err
		}
		if kind == pebble.InternalKeyKindRangeDelete {
			s.newer, s.older, s.headers, renewed = nil, nil, nil, nil
			continue
		}
		renewed = slices.DeleteFunc(renewed, func(e Entry) bool { return bytes.Equal(e.Key, key) })
		if s.remove(key) && kind == pebble.InternalKeyKindSet && len(value) <= cachedValueMax && !bytes.HasPrefix(value, []byte(blobMark)) {
			renewed = append(renewed, Entry{Key: bytes.Clone(key), Value: bytes.Clone(value)})
		}
	}
}

func (s *cacheShard) end(committed []Entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writing--
	s.written++
	for _, e := range committed {
		s.put(e.Key, e.Value)
	}
}
