package slotstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
	"github.com/stead-io/stead/nodesvc/internal/store/blob"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

const (
	runLength = 80
	pageSize  = 4 << 10
)

// openWithBlobs opens a store in which the first letter of a name is its owner.
func openWithBlobs(t *testing.T, fs vfs.FS, writesBlobs bool) *pebbleStore {
	t.Helper()
	config := testConfig(fs)
	config.Format.Owner = func(key []byte) []byte { return key[:min(2, len(key))] }
	s, err := open(config)
	if err != nil {
		t.Fatal(err)
	}
	if writesBlobs {
		s.WriteBlobs(func(api.Slot, ownership.Seq) (string, int) { return "", 0 })
	}
	return s
}

func pageName(owner string, number int) string { return fmt.Sprintf("%s%03d", owner, number) }

// putRun stores values of which every other one can be compressed, and returns a marker of each.
func putRun(t *testing.T, slot api.Slot, owner string, stores ...*pebbleStore) (markers [][]byte) {
	t.Helper()
	var values [][]byte
	for i := range runLength {
		value, marker := secret(pageSize)
		clear(value[pageSize-i%2*3000:])
		values, markers = append(values, value), append(markers, marker)
	}
	for _, s := range stores {
		err := s.Update(slot, 1, func(batch Batch) error {
			for i, value := range values {
				batch.Set(keyNamed(pageName(owner, i)), value)
			}
			batch.Append(keyNamed(pageName(owner, 1)), []byte("patch"))
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return markers
}

// blobsOn returns the contents of the files, by their paths.
func blobsOn(fs vfs.FS) map[string]string {
	names, _ := fs.List("store/blobs")
	contents := make(map[string]string)
	for _, name := range names {
		if file, err := fs.Open("store/blobs/" + name); err == nil {
			content, _ := io.ReadAll(file)
			contents["store/blobs/"+name], _ = string(content), file.Close()
		}
	}
	return contents
}

func blobWith(fs vfs.FS, marker []byte) string {
	for path, content := range blobsOn(fs) {
		if bytes.Contains([]byte(content), marker) {
			return path
		}
	}
	return ""
}

// These bytes are on disks: existing stores would be unreadable with others.
func TestLayoutOfBlobs(t *testing.T) {
	f := &blobFile{name: blob.Name{0xb1, 0x0b, 15: 9}, first: keyOf(7, []byte{1, 2}), last: keyOf(7, []byte{1, 3})}
	const name = "b10b" + "00000000000000000000000000" + "09"
	got := fmt.Sprintf("%x %x %x %x", blobMark, f.entryKey(), f.entry(5), blob.PointTo(f.name, 1, []byte("123456789"), 10).Append(nil))
	want := "b10b " + "02000700" + name + " " + "00000005" + "00000005" + "0200070102" + "0200070103 " + name + "00000001" + "00000009" + "0000000a" + "e3069283"
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// Readers and snapshots cannot tell a store with files from one without, but earlier versions refuse it. A client cannot forge a pointer.
func TestBlobsAreInvisible(t *testing.T) {
	fs, plainFS, copyFS := vfs.NewMem(), vfs.NewMem(), vfs.NewMem()
	s, plain, restored := openWithBlobs(t, fs, true), openWithBlobs(t, plainFS, false), openWithBlobs(t, copyFS, true)
	defer mustClose(t, restored)
	key, cached := keyNamed(pageName("a", 1)), keyNamed(pageName("a", 2))
	mustPut(t, s, 7, pageName("a", 2), []byte("small"))
	_, _ = s.Slot(7).Get(cached)
	putRun(t, 7, "a", s, plain)
	putRun(t, 7, "b", s, plain)
	if value, err := s.Slot(7).Get(cached); len(value) != pageSize {
		t.Errorf("in place of a value that was cached: %x, %v", value, err)
	}
	stored, closer, err := s.db.pebble.Get(keyOf(7, key))
	if err != nil {
		t.Fatal(err)
	}
	mustPut(t, s, 7, "forged", stored)
	mustPut(t, plain, 7, "forged", stored)
	want := stateOf(t, plain, 7)
	if err := errors.Join(closer.Close(), restored.Restore(7, bytes.NewReader(want))); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(stateOf(t, s, 7), want) || !bytes.Equal(stateOf(t, restored, 7), want) || s.Size(7) < runLength*pageSize {
		t.Errorf("the states differ, or the size is %d", s.Size(7))
	}
	if len(blobsOn(fs)) != 2 || len(blobsOn(copyFS)) != 2 || len(blobsOn(plainFS)) != 0 {
		t.Errorf("%d, %d and %d files", len(blobsOn(fs)), len(blobsOn(copyFS)), len(blobsOn(plainFS)))
	}
	cursor, _ := s.Slot(7).Cursor(key, keyNamed("z"))
	value, err := s.Slot(7).Get(key)
	err = errors.Join(err, cursor.Seek(key))
	_, size, _ := cursor.Peek()
	entry, _, entryErr := cursor.Entry()
	if !bytes.HasSuffix(value, []byte("patch")) || size != pageSize+5 || !bytes.Equal(entry.Value, value) || errors.Join(err, entryErr, cursor.Close()) != nil {
		t.Errorf("%d, %d and %d bytes: %v, %v", len(value), size, len(entry.Value), err, entryErr)
	}
	mustClose(t, s)
	mustClose(t, plain)
	mustClose(t, mustOpen(t, plainFS))
	if _, err := open(testConfig(fs)); !errors.Is(err, ErrLayout) {
		t.Errorf("without knowing of files: %v", err)
	}
}

// A purge rewrites the files with deleted bytes, and only those, once no view needs them. Without one, a file goes when it is useless.
func TestPurgeOfBlobs(t *testing.T) {
	fs := vfs.NewMem()
	s := openWithBlobs(t, fs, true)
	changed, gone, kept := putRun(t, 7, "a", s), putRun(t, 7, "b", s), putRun(t, 7, "c", s)
	view, _ := s.OpenView(7)
	before, files := stateOf(t, s, 7), blobsOn(fs)
	mustDelete(t, s, 7, pageName("a", 2))
	mustPut(t, s, 7, pageName("a", 4), nil)
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	var seen bytes.Buffer
	if err := s.Purge(ctx, 7); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("beside a view: %v", err)
	}
	if _, err := view.WriteTo(&seen); errors.Join(err, view.Close()) != nil || !bytes.Equal(seen.Bytes(), before) {
		t.Errorf("the view has changed: %v", err)
	}
	mustClose(t, s)
	s = openWithBlobs(t, fs, true) // it has forgotten what was deleted
	defer mustClose(t, s)
	before = stateOf(t, s, 7)
	if err := s.Purge(t.Context(), 7); err != nil || !bytes.Equal(stateOf(t, s, 7), before) {
		t.Fatalf("the state has changed: %v", err)
	}
	if path := blobWith(fs, kept[0]); blobWith(fs, changed[2])+blobWith(fs, changed[4]) != "" || blobsOn(fs)[path] != files[path] {
		t.Error("deleted bytes are left, or another file has changed")
	}
	if err := s.Update(7, 9, func(batch Batch) error { batch.DeleteRange(keyNamed("b"), keyNamed("c")); return nil }); err != nil {
		t.Fatal(err)
	}
	for i := range runLength * 3 / 4 {
		mustPut(t, s, 7, pageName("c", i), nil)
	}
	wait.For(t, "a sweep", func() bool { return len(blobsOn(fs)) == 2 && blobWith(fs, gone[0])+blobWith(fs, kept[0]) == "" })
	if err := errors.Join(s.Drop(7), s.Purge(t.Context(), 7)); err != nil || len(blobsOn(fs)) > 0 || s.Size(7) > 0 {
		t.Error(err, slices.Collect(maps.Keys(blobsOn(fs))), s.Size(7))
	}
}

// A read, a check or a start finds a damaged file. The repair loses only its slot, and keeps that slot's other files.
func TestDamagedBlob(t *testing.T) {
	tier.Long(t)
	overwrite := func(fs vfs.FS, path, content string) {
		file, _ := fs.Create(path, vfs.WriteCategoryUnspecified)
		_, _ = file.Write([]byte(content))
		_ = file.Close()
	}
	damages := map[string]func(fs vfs.FS, path, content string){
		"changed": func(fs vfs.FS, path, content string) { overwrite(fs, path, "rot"+content[3:]) },
		"cut":     func(fs vfs.FS, path, content string) { overwrite(fs, path, content[:len(content)/2]) },
		"removed": func(fs vfs.FS, path, _ string) { _ = fs.Remove(path) },
	}
	for name, damage := range damages {
		for finder, find := range map[string]func(*pebbleStore) error{
			"a read":  func(s *pebbleStore) error { return s.Snapshot(7, io.Discard) },
			"a check": func(s *pebbleStore) error { return verify(t, s, 3) },
			"a start": nil,
		} {
			if find == nil && name != "removed" {
				continue
			}
			fs := vfs.NewMem()
			s := openWithBlobs(t, fs, true)
			path := blobWith(fs, putRun(t, 7, "a", s)[0])
			putRun(t, 7, "b", s)
			putRun(t, 8, "a", s)
			sound := stateOf(t, s, 8)
			if damage(fs, path, blobsOn(fs)[path]); find != nil && (!errors.Is(find(s), sticky.ErrDamaged) || s.Err() == nil) {
				t.Errorf("%s has not found that the file was %s: %v", finder, name, s.Err())
			}
			_, _ = s.Close(), s.CloseFailed()
			s = openWithBlobs(t, fs, true)
			_, isLeft, _ := s.Header(7)
			dir, cause := s.Damage()
			if kept, _ := fs.List(dir); isLeft || cause == nil || len(kept) < 2 || len(blobsOn(fs)) != 1 || !bytes.Equal(stateOf(t, s, 8), sound) {
				t.Errorf("%s, %s: the slot is left: %t; %v; %v", name, finder, isLeft, cause, kept)
			}
			mustClose(t, s)
		}
	}
}

// A file whose pointers are gone is not missed. A write has the sweep look only at the files of its keys.
func TestUnusedBlob(t *testing.T) {
	fs := vfs.NewMem()
	s := openWithBlobs(t, fs, true)
	s.blobs.Close() // no sweeps
	path := blobWith(fs, putRun(t, 7, "a", s)[0])
	putRun(t, 7, "ab", s)
	putRun(t, 7, "ac", s)
	batch := s.db.pebble.NewBatch()
	_, _ = batch.Set(keyOf(7, keyNamed("a001")), nil, nil), batch.Delete(keyOf(7, keyNamed("ac001")), nil)
	if touched := s.blobs.touchedBy(7, batch); len(touched) != 2 || batch.Close() != nil {
		t.Errorf("%d files are touched", len(touched))
	}
	err := s.Update(7, 9, func(batch Batch) error { batch.DeleteRange(keyNamed("a"), keyNamed("ab")); return nil })
	if mustClose(t, s); errors.Join(err, fs.Remove(path)) != nil {
		t.Fatal(err)
	}
	s = openWithBlobs(t, fs, true)
	defer mustClose(t, s)
	if _, cause := s.Damage(); cause != nil || s.Purge(t.Context(), 7) != nil || len(s.blobs.where(func(*blobFile) bool { return true })) != 2 {
		t.Error(cause, s.Err())
	}
}
