package slotlog

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/store/blob"
	"github.com/stead-io/stead/tests/wait"
)

const blobsDir = testDir + "/log/blobs/"

func openWithBlobs(t *testing.T, fs vfs.FS) (Store, LoadedSlot) {
	t.Helper()
	if err := errors.Join(fs.MkdirAll("/node", 0o700), (&stateDir{fs: fs}).sync("/")); err != nil {
		t.Fatal(err)
	}
	store, err := OpenDisk(testDir, DiskOptions{FS: fs, Slots: 4})
	if err != nil {
		t.Fatal(err)
	}
	found, err := store.Load()
	if err != nil {
		t.Fatal(err)
	}
	return store, found[1]
}

// mixedEntries returns records of which the even ones are large.
func mixedEntries(count int) []Entry {
	entries := entriesFrom(1, count, 1)
	for i := 1; i < count; i += 2 {
		entries[i].Record = bytes.Repeat(entries[i].Record, 1+blob.SizeMin/len(entries[i].Record))
	}
	return entries
}

func blobsOn(fs vfs.FS) []string {
	names, _ := fs.List(blobsDir)
	return names
}

// Large records get files, and these go with their records.
func TestBlobs(t *testing.T) {
	fs, entries := vfs.NewMem(), mixedEntries(8)
	store, _ := openWithBlobs(t, fs)
	defer mustClose(t, store)
	f := func(files int, layout string) {
		t.Helper()
		found, closer, err := store.(*diskStore).disk.db.Get(layoutKey)
		if err != nil || string(found) != layout || len(blobsOn(fs)) != files {
			t.Fatalf("layout %q, files %v, %v", found, blobsOn(fs), err)
		}
		_ = closer.Close()
	}
	mustAppend(t, store, 1, nil, entries[:1]...)
	f(0, storeLayout)
	mustAppend(t, store, 1, nil, entries[1:]...)
	f(4, blobsLayout)
	expectLog(t, store, 1, 1, entries)
	if path, size := BlobOf(store, 1, 4); !strings.HasPrefix(path, blobsDir) || size != len(entries[3].Record) {
		t.Errorf("record 4 is in %q, with %d bytes", path, size)
	}
	if err := written(func(done func(error)) { store.Truncate(1, 7, Meta{}, done) }); err != nil {
		t.Fatal(err)
	}
	store.Trim(1, 5)
	wait.For(t, "a sweep", func() bool { return len(blobsOn(fs)) == 1 })
	expectLog(t, store, 1, 5, entries[4:7])
}

// While a file is written, other slots go on, and its own waits. If it cannot be written, the store fails.
func TestSlowBlob(t *testing.T) {
	outcome := make(chan error)
	store, _ := openWithBlobs(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSync && strings.HasPrefix(op.Path, blobsDir) {
			return <-outcome
		}
		return nil
	})))
	entries, done := mixedEntries(3), make(chan error, 2)
	store.Append(1, entries[:2], nil, func(err error) { done <- err })
	store.Append(1, entries[2:], nil, func(err error) { done <- err })
	if mustAppend(t, store, 2, nil, entries[0]); len(done) > 0 {
		t.Error("a write is done before its file")
	}
	outcome <- syscall.EIO
	if first, second := <-done, <-done; !errors.Is(first, syscall.EIO) || second == nil {
		t.Error(first, second)
	}
	_, _ = store.Close(), CloseFailed(store)
}

// At whichever step the power fails, the log has all that was acknowledged, and no file without a record.
func TestPowerCutDuringBlobs(t *testing.T) {
	type moment struct {
		*vfs.MemFS
		acknowledged int64
	}
	var mu sync.Mutex
	var moments []moment
	var acknowledged atomic.Int64
	disk, entries, random := vfs.NewCrashableMem(), mixedEntries(6), rand.New(rand.NewPCG(7, 5))
	store, _ := openWithBlobs(t, errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if had := acknowledged.Load(); had > 0 && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			mu.Lock()
			defer mu.Unlock()
			moments = append(moments, moment{disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50 * (len(moments) % 3), RNG: random}), had})
		}
		return nil
	})))
	for _, entry := range entries {
		mustAppend(t, store, 1, &Meta{HasState: true}, entry)
		acknowledged.Add(1)
	}
	store.Trim(1, 4)
	if err := errors.Join(written(func(done func(error)) { store.(Purger).Cut(1, nil, done) }), store.(Purger).Purge(t.Context(), 1)); err != nil {
		t.Fatal(err)
	}
	mustClose(t, store)
	for i, m := range moments {
		store, found := openWithBlobs(t, m)
		if found.IsDamaged || found.Last < ownership.Seq(m.acknowledged) || len(blobsOn(m)) != int(found.Last/2-(found.First-1)/2) {
			t.Errorf("step %d, after %d records: %+v, with the files %v", i, m.acknowledged, found, blobsOn(m))
		}
		expectLog(t, store, 1, found.First, entries[found.First-1:found.Last])
		mustClose(t, store)
	}
}

// A read or a check finds a damaged file, and the next start loses only its slot.
func TestDamagedBlob(t *testing.T) {
	for _, damage := range []func(vfs.FS, string){
		func(fs vfs.FS, path string) { flipBit(t, fs, path, 1000) },
		func(fs vfs.FS, path string) { _ = fs.Remove(path) },
	} {
		for _, find := range []func(Store) error{
			func(store Store) error { _, err := readAll(store, 1, 1); return err },
			func(store Store) error {
				return store.(*diskStore).VerifyFiles(t.Context(), 0, 1, func(int) error { return nil })
			},
		} {
			fs, entries := vfs.NewMem(), mixedEntries(2)
			store, _ := openWithBlobs(t, fs)
			mustAppend(t, store, 1, &Meta{HasState: true}, entries...)
			mustAppend(t, store, 2, &Meta{HasState: true}, entries...)
			path, _ := BlobOf(store, 1, 2)
			damage(fs, path)
			if err := find(store); !IsDamaged(err) || !strings.Contains(err.Error(), path) || store.Err() == nil {
				t.Errorf("%v; the store has %v", err, store.Err())
			}
			_, _ = store.Close(), CloseFailed(store)
			store, found := openWithBlobs(t, fs)
			if expectLog(t, store, 2, 1, entries); !found.IsDamaged || len(blobsOn(fs)) != 1 {
				t.Errorf("%+v, with the files %v", found, blobsOn(fs))
			}
			mustClose(t, store)
		}
	}
}
