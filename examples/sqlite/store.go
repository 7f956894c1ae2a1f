package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	_ "modernc.org/sqlite"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc"
)

// All slots are in one file, so that one transaction stores a note together with the number of its record.
const schema = `
CREATE TABLE IF NOT EXISTS slots (slot INTEGER PRIMARY KEY, seq INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS notes (slot INTEGER NOT NULL, key BLOB NOT NULL, time TEXT NOT NULL, text TEXT NOT NULL);
CREATE INDEX IF NOT EXISTS notes_by_key ON notes (slot, key);
`

// note is the record of one request, and a row of the table.
type note struct {
	Key  []byte `json:"key"`
	Time string `json:"time"` // by the primary's clock
	Text string `json:"text"`
}

// record adds a note, or replaces all notes of the note's key.
type record struct {
	note
	Replace []note `json:"replace"` // nil: it adds
}

// store has the notes of all slots. It is the nodesvc.Durable that the node replicates. Commits go to SQLite's write-ahead log
// without a sync. After a crash the file has the state of an earlier commit, and the node applies the later records again.
type store struct {
	path string
	db   *sql.DB
}

func openStore(dir string) (*store, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("cannot create the store: %w", err)
	}
	return openFile(filepath.Join(dir, "notes.db"), "NORMAL")
}

func openFile(path, synchronous string) (*store, error) {
	db, err := sql.Open("sqlite", path+"?_pragma=journal_mode(WAL)&_pragma=synchronous("+synchronous+")&_pragma=busy_timeout(10000)")
	if err != nil {
		return nil, fmt.Errorf("cannot open %s: %w", path, err)
	}
	db.SetMaxOpenConns(1) // the node calls the store for several slots at once, and SQLite has one writer
	if _, err := db.Exec(schema); err != nil {
		return nil, errors.Join(fmt.Errorf("cannot open %s: %w", path, err), db.Close())
	}
	return &store{path, db}, nil
}

func (s *store) Close() error { return s.db.Close() }

// notes returns the notes that meet a condition: by key, and those of a key in the order in which they were added.
func (s *store) notes(ctx context.Context, where string, args ...any) (notes []note, err error) {
	rows, err := s.db.QueryContext(ctx, "SELECT key, time, text FROM notes WHERE "+where+" ORDER BY key, rowid", args...)
	if err != nil {
		return nil, fmt.Errorf("cannot read notes: %w", err)
	}
	defer rows.Close()
	for rows.Next() {
		var n note
		if err := rows.Scan(&n.Key, &n.Time, &n.Text); err != nil {
			return nil, fmt.Errorf("cannot read notes: %w", err)
		}
		notes = append(notes, n)
	}
	return notes, rows.Err()
}

// Apply completes nodesvc.Service. The node calls ApplyAt instead.
func (s *store) Apply(slot api.Slot, raw []byte) (any, error) {
	seq, err := s.Applied(slot)
	if err != nil {
		return nil, err
	}
	return s.ApplyAt(slot, seq+1, raw)
}

// ApplyAt carries out a record, on every replica.
func (s *store) ApplyAt(slot api.Slot, seq ownership.Seq, raw []byte) (any, error) {
	var r record
	if err := json.Unmarshal(raw, &r); err != nil {
		return nil, broken("read a record", err)
	}
	return nil, s.write(slot, seq, func(tx *sql.Tx) error {
		if r.Replace != nil {
			return replaceKey(tx, slot, r.Key, r.Replace)
		}
		return insert(tx, slot, r.note)
	})
}

// Applied returns the number of the last record that was applied to the slot.
func (s *store) Applied(slot api.Slot) (seq ownership.Seq, err error) {
	err = s.db.QueryRow("SELECT seq FROM slots WHERE slot = ?", slot).Scan(&seq)
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return 0, broken("read", err)
	}
	return seq, nil
}

// Sync makes all commits durable. They are in the write-ahead log, or were synced when SQLite moved them to the main file.
func (s *store) Sync() error {
	for _, path := range []string{s.path + "-wal", filepath.Dir(s.path)} {
		file, err := os.Open(path)
		if err == nil {
			err = errors.Join(file.Sync(), file.Close())
		}
		if err != nil {
			return broken("sync", err)
		}
	}
	return nil
}

// write stores a change of a slot and the number of its record in one transaction.
func (s *store) write(slot api.Slot, seq ownership.Seq, change func(*sql.Tx) error) error {
	tx, err := s.db.Begin()
	if err != nil {
		return broken("write", err)
	}
	_, err = tx.Exec("INSERT OR REPLACE INTO slots (slot, seq) VALUES (?, ?)", slot, seq)
	if err = errors.Join(err, change(tx)); err != nil {
		return broken("write", errors.Join(err, tx.Rollback()))
	}
	if err := tx.Commit(); err != nil {
		return broken("write", err)
	}
	return nil
}

func insert(tx *sql.Tx, slot api.Slot, n note) error {
	_, err := tx.Exec("INSERT INTO notes (slot, key, time, text) VALUES (?, ?, ?, ?)", slot, n.Key, n.Time, n.Text)
	return err
}

// broken returns an error that ends the node, because its state would differ from that of the other replicas.
func broken(verb string, err error) error {
	return fmt.Errorf("cannot %s: %w: %w", verb, err, nodesvc.ErrBroken)
}
