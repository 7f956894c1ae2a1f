package slotlog

import (
	"errors"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// withFailures wraps a file system. While the returned flag is set, the given operations on files with a suffix fail.
func withFailures(fs vfs.FS, cause error, suffix string, operations ...errorfs.OpKind) (vfs.FS, *atomic.Bool) {
	failing := new(atomic.Bool)
	return errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if !failing.Load() || !strings.HasSuffix(op.Path, suffix) {
			return nil
		}
		if slices.Contains(operations, op.Kind) {
			return cause
		}
		return nil
	})), failing
}

// If a write or its sync fails, or the disk is full, the store fails: it acknowledges neither that write nor any later one. The next
// process finds all acknowledged writes.
func TestFailedWriteFailsStore(t *testing.T) {
	for _, cause := range []error{syscall.ENOSPC, syscall.EIO} {
		for _, operation := range []errorfs.OpKind{errorfs.OpFileWrite, errorfs.OpFileSyncData} {
			for _, size := range []int{10, 100 << 10} {
				memory := vfs.NewCrashableMem()
				fs, failing := withFailures(memory, cause, ".log", operation)
				store, _ := openAndLoad(t, fs)
				kept := entriesFrom(1, 5, 1)
				mustAppend(t, store, 1, nil, kept...)
				failing.Store(true)
				lost := []Entry{{Seq: 6, Record: make([]byte, size)}}
				if err := written(func(done func(error)) { store.Append(1, lost, nil, done) }); err == nil {
					t.Fatalf("%v, operation %d, %d bytes: the write was acknowledged", cause, operation, size)
				}
				<-store.Failed()
				_, errRead := store.Read(1, 1, 1)
				errMeta := written(func(done func(error)) { store.SetMeta(2, Meta{}, done) })
				if errRead == nil || errMeta == nil || store.Err() == nil {
					t.Errorf("%v, operation %d: the store has not failed", cause, operation)
				}
				crashed := memory.CrashClone(vfs.CrashCloneCfg{})
				mustClose(t, store)
				failing.Store(false)
				_ = CloseFailed(store)

				again, _ := openAndLoad(t, crashed)
				expectLog(t, again, 1, 1, kept)
				mustClose(t, again)
			}
		}
	}
}

// The store also fails if Pebble cannot flush a memtable. Otherwise its write-ahead log would grow until the disk is full.
func TestFailedFlushFailsStore(t *testing.T) {
	fs, failing := withFailures(vfs.NewMem(), syscall.ENOSPC, ".sst", errorfs.OpCreate)
	store, _ := openAndLoad(t, fs)
	mustAppend(t, store, 1, nil, entriesFrom(1, 5, 1)...)
	failing.Store(true)
	flushed, err := store.(*diskStore).backend.(*disk).db.AsyncFlush()
	if err != nil {
		t.Fatal(err)
	}
	<-store.Failed()
	if !errors.Is(store.Err(), syscall.ENOSPC) {
		t.Errorf("it failed with %v", store.Err())
	}
	failing.Store(false)
	<-flushed
	mustClose(t, store)
	_ = CloseFailed(store)
}

// Reading a damaged table returns an error, never a wrong record.
func TestDamagedTable(t *testing.T) {
	fs := vfs.NewMem()
	store, _ := openAndLoad(t, fs)
	mustAppend(t, store, 1, nil, entriesFrom(1, 500, 1)...)
	if err := store.(*diskStore).backend.(*disk).db.Flush(); err != nil {
		t.Fatal(err)
	}
	mustClose(t, store)
	names, err := fs.List(testDir + "/log")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if strings.HasSuffix(name, ".sst") {
			flipBit(t, fs, testDir+"/log/"+name, 1000)
		}
	}
	if err := readOver(t, fs); err == nil || !strings.Contains(err.Error(), "checksum") {
		t.Errorf("reading the damaged table returned %v", err)
	}
}

// readOver opens the store and reads slot 1 from end to end.
func readOver(t *testing.T, fs vfs.FS) error {
	store, err := OpenDisk(testDir, DiskOptions{FS: fs})
	if err != nil {
		return err
	}
	if _, err = store.Load(); err == nil {
		_, err = readAll(store, 1, 1)
	}
	mustClose(t, store)
	if store.Err() != nil {
		_ = CloseFailed(store)
	}
	return err
}

// flipBit changes one bit of a file.
func flipBit(t *testing.T, fs vfs.FS, path string, at int64) {
	t.Helper()
	file, err := fs.OpenReadWrite(path, stateCategory)
	if err != nil {
		t.Fatal(err)
	}
	b := make([]byte, 1)
	_, err = file.ReadAt(b, at)
	b[0] ^= 0x40
	if err == nil {
		_, err = file.WriteAt(b, at)
	}
	if err := errors.Join(err, file.Close()); err != nil {
		t.Fatalf("byte %d of %s: %v", at, path, err)
	}
}

// OpenDisk refuses a store of another layout, and one that has records and no layout.
func TestUnknownLayout(t *testing.T) {
	run := func(want string, change func(*pebble.DB) error) {
		t.Helper()
		fs := vfs.NewMem()
		store := openOn(t, fs)
		if err := change(store.(*diskStore).backend.(*disk).db); err != nil {
			t.Fatal(err)
		}
		mustClose(t, store)
		_, err := OpenDisk(testDir, DiskOptions{FS: fs})
		if !errors.Is(err, ErrLayout) || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	run(`"2"`, func(db *pebble.DB) error { return db.Set(layoutKey, []byte("2"), pebble.Sync) })
	run("no version", func(db *pebble.DB) error {
		return errors.Join(db.Set([]byte{2, 3}, nil, pebble.Sync), db.Delete(layoutKey, pebble.Sync))
	})
}

// A directory that is open cannot be opened again.
func TestDirectoryIsLocked(t *testing.T) {
	path := t.TempDir()
	store, err := OpenDisk(path, DiskOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer mustClose(t, store)
	if _, err := OpenDisk(path, DiskOptions{}); err == nil {
		t.Error("it was opened again")
	}
	free, total, err := store.Free()
	if err != nil || free == 0 || total < free {
		t.Errorf("%d of %d bytes free, %v", free, total, err)
	}
}

// If the disk is full while a state is saved, the previous state remains, and the log can be written.
func TestFullDiskKeepsPreviousState(t *testing.T) {
	fs, failing := withFailures(vfs.NewMem(), syscall.ENOSPC, newSuffix, errorfs.OpFileWrite)
	store, _ := openAndLoad(t, fs)
	defer mustClose(t, store)
	mustSave(t, store, 3, 10, "old")
	failing.Store(true)
	err := store.SaveState(3, 20, 1, func(w io.Writer) error {
		_, err := io.WriteString(w, "new")
		return err
	})
	if !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("SaveState returned %v", err)
	}
	failing.Store(false)
	expectState(t, store, 3, 10, "old")
	mustAppend(t, store, 3, nil, entriesFrom(1, 1, 1)...)
}
