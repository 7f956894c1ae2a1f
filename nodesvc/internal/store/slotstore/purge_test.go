package slotstore

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/stead-io/stead/api"
)

// secret returns a value that no compression changes, and a part of it to look for.
func secret(size int) (value, marker []byte) {
	value = make([]byte, size)
	_, _ = rand.Read(value)
	return value, value[20:40]
}

// filesWith returns the names of the store's files that have the marker.
func filesWith(t *testing.T, fs vfs.FS, marker []byte) (found []string) {
	t.Helper()
	names, err := fs.List("store")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if file, err := fs.Open(fs.PathJoin("store", name)); err == nil { // Pebble may have removed it
			content, _ := io.ReadAll(file)
			if _ = file.Close(); bytes.Contains(content, marker) {
				found = append(found, name)
			}
		}
	}
	return found
}

func mustDelete(t *testing.T, s *pebbleStore, slot api.Slot, name string) {
	t.Helper()
	err := s.Update(slot, 1, func(batch Batch) error {
		batch.Delete(keyNamed(name))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// Wherever Pebble has put a value, it is in no file after its deletion and a purge. The other values stay.
func TestPurge(t *testing.T) {
	flush := func(s *pebbleStore) error { return s.db.pebble.Flush() }
	compact := func(s *pebbleStore) error { return s.db.pebble.Compact(t.Context(), []byte{0}, []byte{0xff}, false) }
	deletion := func(s *pebbleStore) error { mustDelete(t, s, 7, "secret"); return nil }
	f := func(name string, size int, steps ...func(*pebbleStore) error) {
		t.Helper()
		fs := vfs.NewMem()
		s := mustOpen(t, fs)
		defer mustClose(t, s)
		value, marker := secret(size)
		kept, _ := secret(20 << 10)
		mustPut(t, s, 6, "kept", kept)
		mustPut(t, s, 8, "kept", kept)
		mustPut(t, s, 7, "secret", value)
		for _, step := range append(steps, (*pebbleStore).Sync) {
			if err := step(s); err != nil {
				t.Fatal(name, err)
			}
		}
		before := bytes.Join([][]byte{stateOf(t, s, 6), stateOf(t, s, 7), stateOf(t, s, 8)}, nil)
		if len(filesWith(t, fs, marker)) == 0 {
			t.Errorf("%s: no file has the value before the purge", name)
		}
		if err := s.Purge(t.Context(), 7); err != nil {
			t.Fatal(name, err)
		}
		if found := filesWith(t, fs, marker); len(found) > 0 {
			t.Errorf("%s: the value is in %v", name, found)
		}
		if !bytes.Equal(before, bytes.Join([][]byte{stateOf(t, s, 6), stateOf(t, s, 7), stateOf(t, s, 8)}, nil)) {
			t.Errorf("%s: the purge has changed the state", name)
		}
	}
	f("in the log", 100, deletion)
	f("in a log that waits to be used again", 100, deletion, flush)
	f("in a log that is used again", 100, deletion, flush, flush)
	f("in the last level", 100, compact, deletion)
	f("overwritten", 100, compact, func(s *pebbleStore) error { return put(s, 7, "secret", nil) })
	f("in the last level with its deletion", 100, func(s *pebbleStore) error {
		defer s.db.pebble.NewSnapshot().Close()
		return errors.Join(deletion(s), compact(s))
	})
	f("in a file of large values", 20<<10, compact, deletion)
	f("in a file of large values that has lost the reference", 20<<10, flush, deletion, compact)
	f("in an ingested table", 3<<20, deletion)
	f("in a slot that was dropped", 20<<10, compact, func(s *pebbleStore) error { return s.Drop(7) })
}

// A purge does not end while a reader can still see the value.
func TestPurgeWaitsForReaders(t *testing.T) {
	f := func(open func(*pebbleStore) (io.Closer, error)) {
		t.Helper()
		fs := vfs.NewMem()
		s := mustOpen(t, fs)
		defer mustClose(t, s)
		value, marker := secret(100)
		mustPut(t, s, 7, "secret", value)
		err := s.db.pebble.Flush()
		reader, openErr := open(s)
		if err != nil || openErr != nil {
			t.Fatal(err, openErr)
		}
		mustDelete(t, s, 7, "secret")
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		if err := s.Purge(ctx, 7); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("with an open reader: %v", err)
		}
		if err := errors.Join(reader.Close(), s.Purge(t.Context(), 7)); err != nil || len(filesWith(t, fs, marker)) > 0 {
			t.Errorf("after the reader: %v, the value is in %v", err, filesWith(t, fs, marker))
		}
	}
	f(func(s *pebbleStore) (io.Closer, error) { return s.OpenView(9) })
	f(func(s *pebbleStore) (io.Closer, error) { return s.Slot(7).Cursor([]byte{1}, []byte{2}) })
}

// Purges of several slots end while the deleted keys are written again.
func TestPurgeWhileWriting(t *testing.T) {
	fs := vfs.NewMem()
	s := mustOpen(t, fs)
	defer mustClose(t, s)
	var running sync.WaitGroup
	for slot := range api.Slot(8) {
		value, marker := secret(100 << (slot * 4 / 3))
		mustPut(t, s, slot, "secret", value)
		if err := s.db.pebble.Flush(); err != nil {
			t.Fatal(err)
		}
		mustDelete(t, s, slot, "secret")
		ctx, stop := context.WithCancel(t.Context())
		running.Go(func() {
			for i := 0; ctx.Err() == nil && i < 2000; i++ {
				if err := put(s, slot, "secret", fmt.Append(nil, i)); err != nil {
					t.Error(err)
				}
			}
		})
		running.Go(func() {
			defer stop()
			if err := s.Purge(ctx, slot); err != nil || len(filesWith(t, fs, marker)) > 0 {
				t.Errorf("slot %d: %v, the value is in %v", slot, err, filesWith(t, fs, marker))
			}
		})
	}
	running.Wait()
}

// The store remembers a deletion over a restart, until a purge has followed it.
func TestDeletions(t *testing.T) {
	fs := vfs.NewMem()
	s := mustOpen(t, fs)
	f := func(when string, want int) []Deletion {
		t.Helper()
		mustClose(t, s)
		s = mustOpen(t, fs)
		got := s.Deletions()
		if len(got) != want || want > 0 && (got[0].Slot != 7 || time.Since(got[0].Since) > time.Hour) {
			t.Fatalf("%s: %+v", when, got)
		}
		return got
	}
	mustPut(t, s, 7, "a", nil)
	if err := s.Drop(8); err != nil {
		t.Fatal(err)
	}
	f("nothing was deleted", 0)
	mustDelete(t, s, 7, "a")
	first := f("after a deletion", 1)[0]
	mustDelete(t, s, 7, "b")
	err := s.Purged(first)
	second := f("after a deletion during the purge", 1)[0]
	if err := errors.Join(err, s.Purged(second)); err != nil {
		t.Fatal(err)
	}
	f("after the purge", 0)
	mustClose(t, s)
}

// A slot's purge may wait only while all of its deletions may, also after a restart.
func TestDeletionsThatMayWait(t *testing.T) {
	fs := vfs.NewMem()
	s := mustOpen(t, fs)
	f := func(when string, err error, want bool) Deletion {
		t.Helper()
		mustClose(t, s)
		s = mustOpen(t, fs)
		got := s.Deletions()
		if err != nil || len(got) != 1 || got[0].MayWait != want || time.Since(got[0].Since).Abs() > time.Hour {
			t.Fatalf("%s: %+v, %v", when, got, err)
		}
		return got[0]
	}
	remove := func(mayWait bool) error {
		return s.Update(7, 1, func(batch Batch) error {
			if mayWait {
				batch.PurgeLater()
			}
			batch.Delete(keyNamed("a"))
			return nil
		})
	}
	f("after one that may wait", remove(true), true)
	f("after an urgent one", remove(false), false)
	purged := f("after both", remove(true), false)
	purged = f("after one that may wait, during a purge", errors.Join(remove(true), s.Purged(purged)), true)
	f("after an urgent one during a purge", errors.Join(remove(false), s.Purged(purged)), false)
	mustClose(t, s)
}
