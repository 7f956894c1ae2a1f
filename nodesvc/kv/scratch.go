package kv

import (
	"io"
	"iter"
	"log/slog"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

var _ nodesvc.Replayer = (*store)(nil)

// OpenScratch implements nodesvc.Replayer.
func (s *store) OpenScratch(dir string) (nodesvc.Scratch, error) {
	view, err := s.view()
	if err != nil {
		return nil, err
	}
	return OpenScratch(dir, view)
}

// Scratch is a store that replays the records of single keys, for the archive. It implements nodesvc.Scratch.
type Scratch struct{ *store }

// OpenScratch opens a Scratch for a cluster with the settings of a ring. With an empty dir it is in memory.
func OpenScratch(dir string, view *ring.View) (*Scratch, error) {
	s, err := newStore(slotstore.Config{Dir: dir, Memory: dir == "", Scratch: true, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, err
	}
	s.fixedView = view
	return &Scratch{s}, nil
}

// EachEntry calls do for the entries of a key, in the order of their names. Its arguments are valid until it returns.
func (s *Scratch) EachEntry(slot api.Slot, key []byte, do func(name []byte, contentType string, value []byte) error) error {
	from, to := rangeIn(partEntries, entryPlace{Hash: s.fixedView.Hash(key), Key: key})
	for stored, err := range s.Slot(slot).Range(from, to) {
		var entry storedEntry
		if err == nil {
			entry, err = readEntry(stored.Value)
		}
		if err == nil {
			err = do(stored.Key[len(from):], entry.ContentType, entry.Value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Install yields a record for each entry. Nothing reads the key meanwhile, so they need not take effect together, and a key of any size
// needs little memory.
func (s *Scratch) Install(slot api.Slot, key []byte, image io.Reader) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		at, err := s.placeOf(slot, key)
		if !yield(newKeyRecord(flagFirst|flagLast, at), err) || err != nil || image == nil {
			return
		}
		for entries := newImageReader(image); ; {
			name, entry, err := entries.next()
			if at.Name = name; len(name) == 0 {
				at.Name = key
			}
			if err == io.EOF || !yield(record{outcome: created, at: at, entry: entry}.append(), err) || err != nil {
				return
			}
		}
	}
}
