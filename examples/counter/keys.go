package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"maps"
	"unicode/utf8"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
)

// With the methods of this file, stead keys lists, copies and deletes rooms, and stead archive restores them. A service also works without
// them.
var _ nodesvc.Replayer = (*rooms)(nil)

// sumSize is the size of a room's state, in bytes.
const sumSize = 8

// Keys yields the rooms of a slot.
func (r *rooms) Keys(slot api.Slot) iter.Seq2[nodesvc.KeyState, error] {
	return func(yield func(nodesvc.KeyState, error) bool) {
		r.mu.Lock()
		sums := maps.Clone(r.sums[slot])
		r.mu.Unlock()
		for room := range sums {
			if !yield(nodesvc.KeyState{Key: []byte(room), Bytes: sumSize}, nil) {
				return
			}
		}
	}
}

// Key describes a room.
func (r *rooms) Key(slot api.Slot, room []byte) (nodesvc.KeyState, error) {
	_, err := r.ViewKey(slot, room)
	return nodesvc.KeyState{Key: room, Bytes: sumSize}, err
}

// ViewKey returns the present sum of a room.
func (r *rooms) ViewKey(slot api.Slot, room []byte) (nodesvc.View, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	sum, found := r.sums[slot][string(room)]
	if !found {
		return nil, fs.ErrNotExist
	}
	return sumView(sum), nil
}

// sumView is a room at one moment.
type sumView int64

// WriteTo writes the room's image: its sum as text.
func (v sumView) WriteTo(w io.Writer) (int64, error) {
	size, err := fmt.Fprint(w, int64(v))
	return int64(size), err
}

// Close has nothing to release.
func (sumView) Close() error { return nil }

// Install yields the one record that gives a room the sum of an image, or deletes it.
func (r *rooms) Install(_ api.Slot, room []byte, image io.Reader) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) { yield(installRecord(room, image)) }
}

func installRecord(room []byte, image io.Reader) ([]byte, error) {
	if err := checkRoom(room); err != nil {
		return nil, err
	}
	record := added{Room: string(room), Resets: true, Deletes: image == nil}
	if image != nil {
		if _, err := fmt.Fscan(image, &record.Number); err != nil {
			return nil, err
		}
	}
	return json.Marshal(record)
}

// checkRoom refuses a name that JSON would turn into the name of another room.
func checkRoom(room []byte) error {
	if !utf8.Valid(room) {
		return api.NewProblem(api.CodeBadKey, "the name of a room is text")
	}
	return nil
}

// Purge has nothing to do: the sums are in memory, and the node takes care of its own files.
func (r *rooms) Purge(context.Context, api.Slot) error { return nil }

// OpenScratch returns empty rooms, to which the node applies what the archive has of a room.
func (r *rooms) OpenScratch(string) (nodesvc.Scratch, error) { return newRooms(), nil }
