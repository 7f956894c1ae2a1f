package slotlog

import (
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/stead-io/stead/api/ownership"
)

func TestMark(t *testing.T) {
	files := vfs.NewMem()
	var store Store
	open := func() {
		t.Helper()
		var err error
		if store, err = OpenDisk("/data", DiskOptions{FS: files}); err == nil {
			_, err = store.Load()
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	done, last := make(chan error, 1), ownership.Seq(0)
	report := func(err error) { done <- err }
	appendOne := func() {
		last++
		store.Append(7, []Entry{{Seq: last, Epoch: 1}}, nil, report)
	}
	f := func(what string, do func(), want uint64) {
		t.Helper()
		do()
		if err := <-done; err != nil || MarkOf(store).Value() != want {
			t.Fatalf("after %s: mark %d, want %d; %v", what, MarkOf(store).Value(), want, err)
		}
	}
	open()
	f("a record before the comparison", appendOne, MarkFirst)
	f("the comparison", func() { report(MarkOf(store).Continue(0, func() {})) }, 2)
	f("a record", appendOne, 3)
	f("an epoch", func() { store.SetMeta(7, Meta{AdoptedEpoch: 2}, report) }, 3)
	f("a copy", func() { store.Reset(8, Meta{HasState: true, Base: 5}, report) }, 4)
	f("a restart", func() { report(store.Close()); open() }, 4)
	f("a comparison with a higher one", func() { report(MarkOf(store).Continue(50, func() {})) }, 51)
	f("another restart", func() { report(store.Close()); open() }, 51)
	if err := store.Close(); err != nil {
		t.Error(err)
	}
}

// A mark that the disk lacks would make the node count as one with an older disk when it returns.
func TestMarkOfFailedWrite(t *testing.T) {
	f := func(write func(Store) error) {
		t.Helper()
		var isBroken atomic.Bool
		store, _ := openAndLoad(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if isBroken.Load() && op.Kind == errorfs.OpFileWrite {
				return syscall.EIO
			}
			return nil
		})))
		defer func() { _, _ = store.Close(), CloseFailed(store) }()
		if err := MarkOf(store).Continue(0, func() {}); err != nil {
			t.Fatal(err)
		}
		isBroken.Store(true)
		if err := write(store); err == nil || MarkOf(store).Value() != MarkFirst+1 {
			t.Errorf("after %v, the mark is %d", err, MarkOf(store).Value())
		}
	}
	f(func(store Store) error { return MarkOf(store).Continue(9, func() {}) })
	f(func(store Store) error {
		return written(func(done func(error)) { store.Append(7, entriesFrom(1, 1, 1), nil, done) })
	})
}
