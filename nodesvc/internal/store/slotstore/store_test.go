package slotstore

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/stead-io/stead/nodesvc/internal/replication"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
)

// The layout of stores does not change: existing ones must remain readable.
func TestLayout(t *testing.T) {
	run := func(what string, raw []byte, want string) {
		t.Helper()
		if got := hex.EncodeToString(raw); got != want {
			t.Errorf("%s is %s, want %s: existing stores would be unreadable", what, got, want)
		}
	}
	run("a user's key", keyOf(0x0a0b, []byte{1, 2}), "02"+"0a0b"+"0102")
	run("a header's key", headerKey(0x0a0b), "02"+"0a0b"+"00")
	run("a header", slotHeader{applied: 1, user: []byte{5}}.append(nil), "01"+"00"+"0000000000000001"+"05")
	run("a header during a restore", slotHeader{restoring: true, user: []byte{5}}.append(nil), "01"+"01"+"0000000000000000"+"05")
	run("the layout's key", layoutKey, "00"+"6c61796f7574")
	run("the probe's key", probeKey, "00"+"70726f6265")
}

// Every header that is accepted encodes to the bytes that were read.
func FuzzHeader(f *testing.F) {
	f.Add(slotHeader{applied: 1, user: []byte{5}}.append(nil))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if h, err := testFormat.readHeader(raw); err == nil && !bytes.Equal(h.append(nil), raw) {
			t.Fatalf("%x was read as %+v", raw, h)
		}
	})
}

func keysIn(t *testing.T, r Reader, from, to string) (keys []string) {
	t.Helper()
	for entry, err := range r.Range(keyNamed(from), keyNamed(to)) {
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, string(entry.Key[1:]))
	}
	return keys
}

// A batch changes values, the header and the number of the last record together. A view does not change.
func TestUpdate(t *testing.T) {
	s := mustOpen(t, nil)
	defer mustClose(t, s)
	for i := range 200 {
		mustPut(t, s, 7, fmt.Sprintf("%03d", i), []byte{byte(i)})
	}
	mustPut(t, s, 8, "100", nil)
	view, err := s.OpenView(7)
	if err != nil {
		t.Fatal(err)
	}
	defer view.Close()
	before := stateOf(t, s, 7)
	err = s.Update(7, 1000, func(batch Batch) error {
		batch.Header()[0]++
		batch.DeleteRange(keyNamed("000"), keyNamed("150")) // by one deletion
		batch.DeleteRange(keyNamed("198"), keyNamed("200")) // one by one
		batch.Delete(keyNamed("197"))
		batch.Set(keyNamed("001"), []byte("a"), nil, []byte("bc"))
		batch.Append(keyNamed("001"), []byte("d"))
		batch.Append(keyNamed("002"), []byte("e"))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if seq, err := s.Applied(7); seq != 1000 || err != nil {
		t.Errorf("applied %d, %v", seq, err)
	}
	now := s.Slot(7)
	if got, err := now.Get(keyNamed("001")); string(got) != "abcd" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
	if _, err := now.Get(keyNamed("100")); !errors.Is(err, ErrAbsent) {
		t.Errorf("a deleted value: %v", err)
	}
	if got := keysIn(t, now, "000", "152"); !slices.Equal(got, []string{"001", "002", "150", "151"}) {
		t.Errorf("%q", got)
	}
	if got := keysIn(t, now, "196", "999"); !slices.Equal(got, []string{"196"}) {
		t.Errorf("%q", got)
	}
	if got := keysIn(t, view, "000", "999"); len(got) != 200 {
		t.Errorf("a view has %d values", len(got))
	}
	var state bytes.Buffer
	if _, err := view.WriteTo(&state); err != nil || !bytes.Equal(state.Bytes(), before) {
		t.Errorf("a view writes another state, %v", err)
	}
}

// A large change is written as a table, unless it deletes a range.
func TestLargeChange(t *testing.T) {
	fs := vfs.NewMem()
	config := testConfig(fs)
	config.TableSize = 1000
	s, err := open(config)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { mustClose(t, s) }()
	for i := range 100 {
		mustPut(t, s, 7, fmt.Sprintf("a%03d", i), make([]byte, 10))
	}
	change := func(deletes bool) {
		t.Helper()
		err := s.Update(7, 1, func(batch Batch) error {
			if deletes {
				batch.DeleteRange(keyNamed("a"), keyNamed("b"))
			}
			for i := range 100 {
				batch.Set(keyNamed(fmt.Sprintf("b%03d", i)), make([]byte, 10))
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	change(false)
	if tables := s.db.tables.count.Load(); tables != 1 {
		t.Errorf("%d tables", tables)
	}
	change(true)
	if got := keysIn(t, s.Slot(7), "a", "c"); len(got) != 100 {
		t.Errorf("%d values", len(got))
	}
}

// A failure that no write has caused breaks the next write. Otherwise its client would hear that a committed record had no effect.
func TestWriteAfterFailure(t *testing.T) {
	s := mustOpen(t, nil)
	defer func() { _, _ = s.Close(), s.CloseFailed() }()
	s.Set(sticky.ErrDamaged)
	if err := s.Update(7, 1, func(Batch) error { return nil }); !errors.Is(err, replication.ErrBroken) || !errors.Is(err, sticky.ErrDamaged) {
		t.Error(err)
	}
}
