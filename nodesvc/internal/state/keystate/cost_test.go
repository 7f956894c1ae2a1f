package keystate

import (
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

func TestSmallDeletionsAddUp(t *testing.T) {
	s := openTest(t)
	f := func(name Name, bytes int64, want bool) {
		t.Helper()
		if got := s.isReclaimDue(name, bytes); got != want {
			t.Errorf("after %d bytes of %q, the store frees space: %v", bytes, name.File, got)
		}
	}
	session := fileName(testSlot, testName.Key, 7)
	f(session, reclaimSizeMin/2, false)
	f(session, reclaimSizeMin/2, true)
	f(session, 1, false)
	f(fileName(testSlot, testName.Key, Index), 1, true)
	f(testName, 1, true)
}

func TestOnlyDeletedFilesMayWaitForTheirPurge(t *testing.T) {
	s := openTest(t)
	f := func(what string, change files, want bool) {
		t.Helper()
		mustCommit(t, s, change)
		if got := s.Deletions(); len(got) != 1 || got[0].MayWait != want {
			t.Errorf("after %s: %+v", what, got)
		}
	}
	before, after := twoStates()
	mustCommit(t, s, before)
	f("files have shrunk and gone", after, true)
	f("the index has shrunk", files{Index: before[Index]}, true)
	f("the directory has gone", files{Index: nil, 1: nil}, false)
}

func TestPagesOfBlobsAreReadOnce(t *testing.T) {
	const pages = 200
	var reads atomic.Int64
	counting := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt && strings.Contains(op.Path, "blobs") {
			reads.Add(1)
		}
		return nil
	}))
	s, err := open(slotstore.Config{Dir: "state", FS: counting, Logger: discard})
	if err != nil {
		t.Fatal(err)
	}
	defer mustClose(t, s)
	s.WriteBlobs(func(api.Slot, ownership.Seq) (string, int) { return "", 0 })
	f := &file{pageSize: 4096}
	f.grow(rand.NewChaCha8([32]byte{}), pages)
	for record, err := range s.Records(testName, f) {
		if err == nil {
			_, err = s.Apply(testSlot, record)
		}
		if err != nil {
			t.Fatal(err)
		}
	}

	stored, err := s.Database(testName)
	if err != nil {
		t.Fatal(err)
	}
	defer stored.Close()
	reads.Store(0)
	for number := range uint32(pages) {
		if err := stored.ReadPage(number+1, make([]byte, f.pageSize)); err != nil {
			t.Fatal(err)
		}
	}
	if count := reads.Load(); count == 0 || count > pages {
		t.Errorf("%d pages have taken %d reads of blobs", pages, count)
	}
}
