package keystate

import (
	"bytes"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
)

// manyFiles gives the test's key enough files for a total, of which each has a page, and has that total kept.
func manyFiles(t *testing.T, s *Store, random *rand.Rand, count int) {
	t.Helper()
	all := files{}
	for id := range FileID(count) {
		all[id] = newFile(random, 512, 1)
	}
	mustCommit(t, s, all)
	expectTotal(t, s)
	if expectTotal(t, s); s.totals.slots[testSlot][string(testName.Key)] == nil {
		t.Fatal("the key has no total")
	}
}

// expectTotal compares Key with Keys, which reads all files.
func expectTotal(t *testing.T, s *Store) {
	t.Helper()
	got, _ := s.Key(testSlot, testName.Key)
	var used, free int64
	for state, err := range s.Keys(testSlot) {
		if err != nil {
			t.Fatal(err)
		} else if bytes.Equal(state.Key, testName.Key) {
			used, free = state.Bytes, state.FreeBytes
		}
	}
	if got.Bytes != used || got.FreeBytes != free {
		t.Fatalf("%d bytes and %d free ones, want %d and %d", got.Bytes, got.FreeBytes, used, free)
	}
}

// TestTotalStaysExact after each record, while another goroutine keeps asking.
func TestTotalStaysExact(t *testing.T) {
	s, random := openTest(t), rand.New(rand.NewPCG(1, 2))
	var asking sync.WaitGroup
	var isOver atomic.Bool
	defer asking.Wait()
	defer isOver.Store(true)
	manyFiles(t, s, random, 2*totalFilesMin)
	asking.Go(func() {
		for !isOver.Load() {
			_, _ = s.Key(testSlot, testName.Key)
		}
	})
	for i := range 80 {
		changes := files{Index: newFile(random, 512, 1+random.IntN(3))}
		for range 3 {
			id := FileID(1 + random.IntN(3*totalFilesMin))
			if changes[id] = nil; random.IntN(3) > 0 {
				changes[id] = withFreePages(newFile(random, 1024, 1+random.IntN(9)), random.Uint32N(4))
			}
		}
		if i%70 == 0 {
			changes[1] = newFile(random, 1024, 3000-i) // in several records
		}
		staged, last := commitOf(t, s, changes)
		for _, record := range append(staged, last) {
			applyRecords(t, s, record)
			expectTotal(t, s)
		}
	}
}

// TestTotalOfAReplacedKey: the other state has the same ids and versions.
func TestTotalOfAReplacedKey(t *testing.T) {
	other, random := openTest(t), rand.New(rand.NewPCG(1, 2))
	manyFiles(t, other, random, 3*totalFilesMin)
	f := func(replace func(s *Store) error) {
		t.Helper()
		s := openTest(t)
		manyFiles(t, s, random, 2*totalFilesMin)
		if err := replace(s); err != nil {
			t.Fatal(err)
		}
		if s.totals.files != 0 {
			t.Errorf("totals of %d files are left", s.totals.files)
		}
		for range 3 {
			expectTotal(t, s)
		}
	}
	f(func(s *Store) error { return s.Restore(testSlot, bytes.NewReader(stateOf(t, other))) })
	f(func(s *Store) error { return s.Drop(testSlot) })
	f(func(s *Store) error {
		mustInstall(t, s, string(testName.Key), bytes.NewReader(imageOf(t, other, string(testName.Key))))
		return nil
	})
}

// TestTotalReadsOnlyChangedFiles is the budget of a write with a limit of bytes. A scan would fail at the description that it breaks.
func TestTotalReadsOnlyChangedFiles(t *testing.T) {
	s, random := openTest(t), rand.New(rand.NewPCG(1, 2))
	manyFiles(t, s, random, totalFilesMin)
	seq, _ := s.Applied(testSlot)
	err := s.Update(testSlot, seq, func(batch slotstore.Batch) error {
		batch.Set(databaseKey(fileName(testSlot, testName.Key, 7)), []byte("broken"))
		return nil
	})
	mustCommit(t, s, files{Index: newFile(random, 512, 2), 8: nil, 9: newFile(random, 512, 5)})
	if state, keyErr := s.Key(testSlot, testName.Key); err != nil || keyErr != nil || state.Bytes != (totalFilesMin+1-1+4)*512 {
		t.Errorf("%+v, %v, %v", state, err, keyErr)
	}
}

func TestTotalsAreBounded(t *testing.T) {
	var all totals
	for i := range 2 * totalFilesMax / totalFilesMin {
		all.begin(testSlot, []byte{byte(i), byte(i >> 8)})
	}
	if all.files != totalFilesMax || len(all.slots[testSlot]) != totalFilesMax/totalFilesMin {
		t.Errorf("%d files of %d keys", all.files, len(all.slots[testSlot]))
	}
	all.begin(testSlot, testName.Key)
	for id := range FileID(totalFilesMin + 1) {
		all.note(fileName(testSlot, testName.Key, id))
	}
	if all.slots[testSlot][string(testName.Key)] != nil {
		t.Error("notes pile up although the total is not read")
	}
}
