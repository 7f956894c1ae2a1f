package keystate

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"strconv"
	"testing"
)

// withFreePages gives a file the header of a database with pages of 1 KiB, of which some are free.
func withFreePages(f *file, count uint32) *file {
	copy(f.pages[0], "SQLite format 3\x00\x04\x00")
	binary.BigEndian.PutUint32(f.pages[0][36:], count)
	f.changed = nil
	return f
}

func expectBytes(t *testing.T, s *Store, key string, used, free int64) {
	t.Helper()
	state, err := s.Key(testSlot, []byte(key))
	if listed := keysOf(t, s)[key]; err != nil || state.Bytes != used || state.FreeBytes != free || listed != used {
		t.Errorf("%d bytes, %d in the list, and %d free ones, %v; want %d and %d", state.Bytes, listed, state.FreeBytes, err, used, free)
	}
}

func TestFreePagesDoNotCount(t *testing.T) {
	for _, name := range []string{"", fileName(0, nil, 1).File} {
		primary, follower, content := openTest(t), openTest(t), newFile(rand.New(rand.NewPCG(1, 1)), 4096, 10)
		f := func(count uint32, free int64) {
			t.Helper()
			mustRecord(t, named("a", name), withFreePages(content, count), primary, follower)
			expectBytes(t, primary, "a", 40<<10-free, free)
			expectBytes(t, follower, "a", 40<<10-free, free)
		}
		f(0, 0)
		f(39, 39<<10)
		f(3, 3<<10)
		f(40, 0) // the first page cannot be free
		f(1<<32-1, 0)
	}
}

// TestFreePagesOfAReplacedSlot: the two states have the same ids and versions.
func TestFreePagesOfAReplacedSlot(t *testing.T) {
	s, other, content := openTest(t), openTest(t), newFile(rand.New(rand.NewPCG(1, 1)), 1024, 10)
	mustRecord(t, named("a", ""), withFreePages(content, 1), s)
	mustRecord(t, named("a", ""), withFreePages(content, 2), other)
	expectBytes(t, s, "a", 9<<10, 1<<10)
	if err := s.Restore(testSlot, bytes.NewReader(stateOf(t, other))); err != nil {
		t.Fatal(err)
	}
	expectBytes(t, s, "a", 8<<10, 2<<10)
	if err := s.Drop(testSlot); err != nil {
		t.Fatal(err)
	}
	mustRecord(t, named("a", ""), withFreePages(content, 3), s)
	expectBytes(t, s, "a", 7<<10, 3<<10)
}

func TestFreePagesInAScratchStore(t *testing.T) {
	live, random := openTest(t), rand.New(rand.NewPCG(1, 1))
	scratch, err := OpenScratch("")
	if err != nil {
		t.Fatal(err)
	}
	defer mustClose(t, scratch)
	mustRecord(t, named("a", ""), withFreePages(newFile(random, 1024, 10), 4), live)
	records, err := installRecords(scratch, "a", bytes.NewReader(imageOf(t, live, "a")))
	if err != nil {
		t.Fatal(err)
	}
	applyRecords(t, scratch, records...)
	expectBytes(t, scratch, "a", 6<<10, 4<<10)
	mustRecord(t, named("a", ""), withFreePages(newFile(random, 1024, 6000), 5000), live, scratch) // in several records
	expectBytes(t, scratch, "a", 1000<<10, 5000<<10)
}

func BenchmarkFreePages(b *testing.B) {
	const count = 100_000
	s, content := openOnDisk(b), withFreePages(newFile(rand.New(rand.NewPCG(1, 1)), 4096, 2), 1)
	for i := range count {
		mustRecord(b, named(strconv.Itoa(i), ""), content, s)
	}
	f := func(name string, isKnown bool, measure func()) {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if !isKnown {
					s.free.forget(testSlot)
				}
				measure()
			}
		})
	}
	list := func() {
		for range s.Keys(testSlot) {
		}
	}
	one := func() { _, _ = s.Key(testSlot, []byte("7")) }
	f("first list", false, list)
	f("next list", true, list)
	f("changed key", false, one)
	f("same key", true, one)
}
