package kv

import (
	"io"
	"iter"
	"log/slog"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/nodesvc/slotstore"
)

var _ nodesvc.Replayer = (*store)(nil)

// OpenScratch implements nodesvc.Replayer.
func (s *store) OpenScratch(dir string) (nodesvc.Scratch, error) {
	view, err := s.view()
	if err != nil {
		return nil, err
	}
	return openScratch(dir, view)
}

// scratch is a store that replays the records of single keys.
type scratch struct{ *store }

func openScratch(dir string, view *ring.View) (nodesvc.Scratch, error) {
	s, err := newStore(slotstore.Config{Dir: dir, Memory: dir == "", Scratch: true, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, err
	}
	s.fixedView = view
	return scratch{s}, nil
}

// Install yields a record for each entry. Nothing reads the key meanwhile, so they need not take effect together, and a key of any size
// needs little memory.
func (s scratch) Install(slot api.Slot, key []byte, image io.Reader) iter.Seq2[[]byte, error] {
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
