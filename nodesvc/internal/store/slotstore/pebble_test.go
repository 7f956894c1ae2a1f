package slotstore

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/nodesvc/internal/replication"
)

// Large values are stored in separate files, so that reads of small ones do not read them too.
func TestLargeValuesInSeparateFiles(t *testing.T) {
	fs := vfs.NewMem()
	store := mustOpen(t, fs)
	for i := range 100 {
		value := []byte("small")
		if i == 50 {
			value = make([]byte, valueSizeMax)
		}
		mustPut(t, store, 7, fmt.Sprint(i), value)
	}
	mustClose(t, store)
	store = mustOpen(t, fs)
	defer mustClose(t, store)
	if blobs := store.db.pebble.Metrics().BlobFiles; blobs.LiveCount != 1 || blobs.ValueSize < valueSizeMax {
		t.Errorf("%d files of large values, %d bytes", blobs.LiveCount, blobs.ValueSize)
	}
	if got, err := store.Slot(7).Get(keyNamed("50")); err != nil || len(got) != valueSizeMax {
		t.Errorf("%d bytes, %v", len(got), err)
	}
}

// A store of another layout is refused, and so is a directory that another process uses.
func TestUnknownLayout(t *testing.T) {
	fs := vfs.NewMem()
	run := func(change func(db *pebble.DB) error, want error) {
		t.Helper()
		s := mustOpen(t, fs)
		if _, err := open(testConfig(fs)); !errors.Is(err, durable.ErrLocked) {
			t.Errorf("a store in use: %v", err)
		}
		if err := change(s.db.pebble); err != nil {
			t.Fatal(err)
		}
		mustClose(t, s)
		if _, err := open(testConfig(fs)); !errors.Is(err, want) {
			t.Errorf("%v, want %v", err, want)
		}
		if err := fs.RemoveAll("store"); err != nil {
			t.Fatal(err)
		}
	}
	run(func(db *pebble.DB) error { return db.Set(layoutKey, []byte("4"), pebble.Sync) }, errEarlier)
	run(func(db *pebble.DB) error { return db.Set(layoutKey, []byte("6"), pebble.Sync) }, ErrLayout)
	run(func(db *pebble.DB) error {
		return errors.Join(db.Set([]byte{2, 3}, nil, pebble.Sync), db.Delete(layoutKey, pebble.Sync))
	}, ErrLayout)
}

// After a failed write or sync of Pebble's log the store fails, and serves nothing. Pebble may then keep its locks and cannot be
// closed, so the test runs in a separate process.
func TestFailedSyncFailsStore(t *testing.T) {
	if os.Getenv(brokenStore) == "" {
		child := exec.Command(os.Args[0], "-test.run=^TestFailedSyncFailsStore$", "-test.timeout=60s")
		child.Env = append(os.Environ(), brokenStore+"=1", "GORACE=atexit_sleep_ms=0")
		if output, err := child.CombinedOutput(); err != nil {
			t.Errorf("%v: %s", err, output)
		}
		return
	}
	for _, size := range []int{1, 64 << 10} {
		for _, operation := range []errorfs.OpKind{errorfs.OpFileWrite, errorfs.OpFileSync, errorfs.OpFileSyncData} {
			var failing atomic.Bool
			fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
				if failing.Load() && op.Kind == operation && strings.HasSuffix(op.Path, ".log") {
					return errorfs.ErrInjected
				}
				return nil
			}))
			store := mustOpen(t, fs)
			putDurably := func(value []byte) error { return errors.Join(put(store, 7, "a", value), store.Sync()) }
			if err := putDurably([]byte("before")); err != nil {
				t.Fatal(err)
			}
			failing.Store(true)
			err := putDurably(make([]byte, size))
			if err == nil && operation == errorfs.OpFileSync {
				failing.Store(false) // this system syncs the log by another call
				mustClose(t, store)
				continue
			}
			if err == nil {
				t.Fatalf("%d bytes, operation %d: the write was acknowledged", size, operation)
			}
			<-store.Failed()
			_, errGet := store.Slot(7).Get(keyNamed("a"))
			if errGet == nil || store.Err() == nil || putDurably(nil) == nil || store.db.probe() == nil {
				t.Errorf("%d bytes, operation %d: the store has not failed", size, operation)
			}
			mustClose(t, store)
		}
	}
	store := mustOpen(t, nil)
	err := store.Update(7, 1, func(Batch) error { return errors.New("unknown record") })
	if !errors.Is(err, replication.ErrBroken) || store.Err() == nil {
		t.Errorf("after a change that cannot be made, the store has not failed: %v", err)
	}
}
