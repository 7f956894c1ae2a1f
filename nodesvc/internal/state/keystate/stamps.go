package keystate

import (
	"bytes"
	"errors"
	"sync"
	"time"

	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// laterWritesMax is for how many keys the exact time of the last write is remembered at least.
const laterWritesMax = 1 << 15

// laterWrite is a write that has not renewed the stamp. Both times are in milliseconds since 1970.
type laterWrite struct{ stamp, at int64 }

// stamps has the writes that this node has made after the stamps of their keys.
type stamps struct {
	mu           sync.RWMutex
	newer, older map[string]laterWrite // by key
}

// remember forgets the key if the write is zero.
func (s *stamps) remember(key []byte, write laterWrite) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.older, string(key))
	if write == (laterWrite{}) {
		delete(s.newer, string(key))
		return
	}
	if s.newer == nil || len(s.newer) == laterWritesMax {
		s.newer, s.older = make(map[string]laterWrite), s.newer
	}
	s.newer[string(key)] = write
}

// written returns the time of the last write of a key with a stamp, or zero if that is 0.
func (s *stamps) written(key []byte, stamp int64) time.Time {
	if stamp == 0 {
		return time.Time{}
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	write, isKnown := s.newer[string(key)]
	if !isKnown {
		write = s.older[string(key)]
	}
	if write.stamp == stamp { // otherwise another node has served the key since
		return time.UnixMilli(write.at)
	}
	return time.UnixMilli(stamp)
}

// stampScan reads the stamps of a slot's keys. It is fastest if they come in their order.
type stampScan struct {
	cursor  slotstore.Cursor
	isEmpty bool
}

func newStampScan(slot slotstore.Reader) (*stampScan, error) {
	from := valueKey([]byte(stampPrefix))
	cursor, err := slot.Cursor(from, after(from))
	if err != nil {
		return nil, err
	}
	hasStamps := false
	if err = cursor.Seek(from); err == nil {
		_, hasStamps, err = cursor.Entry()
	}
	if err != nil {
		return nil, errors.Join(err, cursor.Close())
	}
	return &stampScan{cursor: cursor, isEmpty: !hasStamps}, nil
}

// of returns the stamp of a key, or 0.
func (s *stampScan) of(key []byte) (int64, error) {
	if s.isEmpty {
		return 0, nil
	}
	wanted := valueKey(stampKey(key))
	if err := s.cursor.Seek(wanted); err != nil {
		return 0, err
	}
	entry, ok, err := s.cursor.Entry()
	if err != nil || !ok || !bytes.Equal(entry.Key, wanted) {
		return 0, err
	}
	return readStamp(entry.Value), nil
}
