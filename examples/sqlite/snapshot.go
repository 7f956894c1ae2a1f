package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

// Snapshot writes the slot's notes as a JSON array. It leaves out their rowids, which differ between replicas.
func (s *store) Snapshot(slot api.Slot, w io.Writer) error {
	notes, err := s.notes(context.Background(), "slot = ?", slot)
	if err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(notes)
}

// Restore completes nodesvc.Service. The node calls RestoreAt instead.
func (s *store) Restore(slot api.Slot, in io.Reader) error { return s.RestoreAt(slot, 0, in) }

// RestoreAt replaces the slot's notes by those that Snapshot wrote. If they cannot be read, the slot is empty.
func (s *store) RestoreAt(slot api.Slot, seq ownership.Seq, in io.Reader) error {
	notes, err := readNotes(in)
	if err != nil {
		return errors.Join(err, s.Drop(slot))
	}
	return s.replace(slot, seq, notes)
}

// Check reports whether RestoreAt would accept a snapshot, so that a bad one replaces nothing.
func (s *store) Check(_ api.Slot, in io.Reader) error {
	_, err := readNotes(in)
	return err
}

// Drop deletes the notes of a slot that has moved to another node.
func (s *store) Drop(slot api.Slot) error { return s.replace(slot, 0, nil) }

// replace sets all notes of a slot. It syncs, because the node's log has no records from which they could be rebuilt.
func (s *store) replace(slot api.Slot, seq ownership.Seq, notes []note) error {
	err := s.write(slot, seq, func(tx *sql.Tx) error {
		_, err := tx.Exec("DELETE FROM notes WHERE slot = ?", slot)
		for i := 0; i < len(notes) && err == nil; i++ {
			err = insert(tx, slot, notes[i])
		}
		return err
	})
	if err != nil {
		return err
	}
	return s.Sync()
}

// readNotes reads a snapshot; it must be the only thing in the input.
func readNotes(in io.Reader) (notes []note, err error) {
	text, err := io.ReadAll(in)
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(text, &notes); err != nil {
		return nil, fmt.Errorf("not the notes of a slot: %w", err)
	}
	if slices.ContainsFunc(notes, func(n note) bool { return len(n.Key) == 0 }) {
		return nil, errors.New("not the notes of a slot: one has no key")
	}
	return notes, nil
}
