package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/stead-io/stead/api"
)

// rooms is the state of the service: for each slot, the sums of its rooms. The node replicates it.
type rooms struct {
	mu   sync.Mutex
	sums map[api.Slot]map[string]int64
}

// added is the record of one request.
type added struct {
	Room    string `json:"room"`
	Number  int64  `json:"number"`
	Resets  bool   `json:"resets,omitempty"`  // the room begins at 0 again; see Install
	Deletes bool   `json:"deletes,omitempty"` // it is deleted
}

func newRooms() *rooms { return &rooms{sums: make(map[api.Slot]map[string]int64)} }

// sum returns the current sum of a room.
func (r *rooms) sum(slot api.Slot, room string) int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.sums[slot][room]
}

// Apply carries out a record, on every replica. Update returns the new sum to the request that made the record.
func (r *rooms) Apply(slot api.Slot, record []byte) (any, error) {
	var add added
	if err := json.Unmarshal(record, &add); err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if add.Resets {
		delete(r.sums[slot], add.Room)
	}
	if add.Deletes {
		return nil, nil
	}
	if r.sums[slot] == nil {
		r.sums[slot] = make(map[string]int64)
	}
	r.sums[slot][add.Room] += add.Number
	return r.sums[slot][add.Room], nil
}

// Snapshot writes the slot's sums as JSON. encoding/json sorts the keys, so equal states have equal snapshots.
func (r *rooms) Snapshot(slot api.Slot, w io.Writer) error {
	r.mu.Lock()
	text, err := json.Marshal(r.sums[slot])
	r.mu.Unlock()
	if err == nil {
		_, err = w.Write(text)
	}
	return err
}

// Restore replaces the slot's sums by those that Snapshot wrote. If they cannot be read, the slot is empty.
func (r *rooms) Restore(slot api.Slot, in io.Reader) error {
	sums, err := readSums(in)
	if err != nil {
		return errors.Join(err, r.Drop(slot))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sums[slot] = sums
	return nil
}

// Check reports whether Restore would accept a snapshot, so that a bad one replaces nothing.
func (r *rooms) Check(_ api.Slot, in io.Reader) error {
	_, err := readSums(in)
	return err
}

// readSums reads a snapshot; it must be the only thing in the input.
func readSums(in io.Reader) (sums map[string]int64, err error) {
	text, err := io.ReadAll(in)
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(text, &sums); err != nil {
		return nil, fmt.Errorf("not the sums of a slot: %w", err)
	}
	return sums, nil
}

// Drop deletes the state of a slot that has moved to another node.
func (r *rooms) Drop(slot api.Slot) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.sums, slot)
	return nil
}
