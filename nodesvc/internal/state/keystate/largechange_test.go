package keystate

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
	"github.com/stead-io/stead/tests/tier"
)

var testName = Name{Slot: testSlot, Key: []byte("acme"), File: "notes"}

func recordsOf(t testing.TB, s *Store, changes Changes) (records [][]byte) {
	t.Helper()
	for record, err := range s.Records(testName, changes) {
		if err != nil {
			t.Fatal(err)
		}
		records = append(records, record)
	}
	return records
}

// A large change has several records of limited size. It takes effect with the last one.
func TestLargeChangeTakesEffectAsWhole(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	primary, follower := openTest(t), openTest(t)
	var called [][]uint32
	pageSize := 4096
	follower.OnApply(func(name Name, numbers []uint32) {
		called = append(called, numbers)
		expect(t, follower, name, &file{pageSize: pageSize, pages: primaryPages(t, primary)})
	})
	f := func(before, after *file) {
		t.Helper()
		var previous []byte
		called = nil
		for record, err := range primary.Records(testName, after) {
			if err != nil || len(record) > patchesMax*5/4 {
				t.Fatalf("%d bytes, %v", len(record), err)
			}
			if previous != nil {
				if _, err := follower.Apply(testSlot, previous); err != nil || called != nil {
					t.Fatalf("%v, or OnApply was called after a part", err)
				}
				expect(t, follower, testName, before)
			}
			if _, err := primary.Apply(testSlot, record); err != nil {
				t.Fatal(err)
			}
			previous = record
		}
		if _, err := follower.Apply(testSlot, previous); err != nil || len(called) != 1 {
			t.Fatalf("%v, OnApply was called %d times", err, len(called))
		}
		expect(t, follower, testName, after)
		if !bytes.Equal(stateOf(t, primary), stateOf(t, follower)) {
			t.Fatal("the replicas differ")
		}
	}
	first := newFile(random, 4096, 1000)
	f(nil, first)
	second := &file{pageSize: 4096, pages: append([][]byte(nil), first.pages...), changed: []uint32{}}
	second.resize(random, 1200)
	second.write(random, 2000)
	f(first, second)
	if numbers := called[0]; len(numbers) != len(second.changed) {
		t.Errorf("OnApply got %d numbers of pages, want %d", len(numbers), len(second.changed))
	}
	pageSize = 8192 // after a VACUUM
	third := newFile(random, pageSize, 400)
	f(second, third)
}

func primaryPages(t *testing.T, s *Store) (pages [][]byte) {
	d, err := s.Database(testName)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	for number := range d.PageCount() {
		page := make([]byte, d.PageSize())
		if err := d.ReadPage(number+1, page); err != nil {
			t.Fatal(err)
		}
		pages = append(pages, page)
	}
	return pages
}

// A record that is applied again, or after another one, changes nothing. What it would have changed can be recorded again.
func TestStaleRecords(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 3))
	s := openTest(t)
	refuse := func(record []byte) {
		t.Helper()
		before, _ := s.Applied(testSlot)
		state := stateOf(t, s)
		if _, err := s.ApplyAt(testSlot, before+1, record); !errors.Is(err, ErrStale) {
			t.Errorf("a stale record: %v", err)
		}
		if seq, err := s.Applied(testSlot); seq != before+1 || err != nil || !bytes.Equal(state, stateOf(t, s)) {
			t.Errorf("a stale record has changed the state, or does not count as applied: %d, %v", seq, err)
		}
	}
	small, large := newFile(random, 512, 10), newFile(random, 4096, 700)
	created := recordsOf(t, s, small)[0]
	mustRecord(t, testName, small, s)
	refuse(created)
	var parts [][]byte
	for record, err := range s.Records(testName, large) {
		if err != nil {
			t.Fatal(err)
		}
		parts = append(parts, record)
		if _, err := s.Apply(testSlot, record); err != nil {
			t.Fatal(err)
		}
		if len(parts) == 2 {
			refuse(record)
			break // and the rest is not recorded
		}
	}
	refuse(record{kind: changeComplete, key: testName.Key, file: []byte(testName.File), base: 1, part: 3}.append(nil))
	mustRecord(t, testName, large, s)
	refuse(parts[0])
	refuse(parts[1])
	expect(t, s, testName, large)
	mustRecord(t, testName, nil, s)
	if state := stateOf(t, s); len(state) > 100 {
		t.Errorf("after the database was deleted, the slot still has %d bytes", len(state))
	}
}

// A large change that adds pages and is not completed leaves none of them behind.
func TestGrowthIsAbandoned(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 8))
	f := func(next func(*file)) {
		t.Helper()
		s := openTest(t)
		now, grown := newFile(random, 4096, 10), newFile(random, 4096, 2500)
		mustRecord(t, testName, now, s)
		parts := 0
		for record, err := range s.Records(testName, grown) {
			if err != nil {
				t.Fatal(err)
			}
			if _, err := s.Apply(testSlot, record); err != nil {
				t.Fatal(err)
			}
			if parts++; parts == 2 {
				break
			}
		}
		expect(t, s, testName, now)
		next(now)
		mustRecord(t, testName, now, s)
		expect(t, s, testName, now)
		fresh := openTest(t)
		mustRecord(t, testName, now, fresh)
		if got, want := len(stateOf(t, s)), len(stateOf(t, fresh)); got != want {
			t.Errorf("the slot has %d bytes, want %d", got, want)
		}
	}
	addEmpty := func(now *file, count int) {
		now.changed = []uint32{}
		for range count {
			now.pages = append(now.pages, make([]byte, now.pageSize))
			now.changed = append(now.changed, now.PageCount())
		}
	}
	f(func(now *file) { addEmpty(now, 100) })
	f(func(now *file) {
		addEmpty(now, 100)
		added := newFile(random, now.pageSize, 1200)
		now.pages, now.changed = append(now.pages, added.pages...), nil
	})
}

// After a crash at any moment of a large change, the records that were not applied lead to the right state.
func TestReplayAfterCrash(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 4))
	reference := openTest(t)
	var records [][]byte
	var leadsTo []*file // for each record
	record := func(f *file) {
		after := &file{pageSize: f.pageSize, pages: slices.Clone(f.pages)}
		for record, err := range reference.Records(testName, f) {
			if _, applyErr := reference.Apply(testSlot, record); err != nil || applyErr != nil {
				t.Fatal(err, applyErr)
			}
			records, leadsTo = append(records, record), append(leadsTo, after)
		}
	}
	f := newFile(random, 16<<10, 75) // each change has more than changeMax
	record(f)
	f.resize(random, 150)
	f.write(random, 20)
	record(f)
	f.resize(random, 72)
	f.changed = nil
	for i := range f.pages {
		f.pages[i] = bytes.Clone(f.pages[i])
		f.pages[i][i] ^= 0xff
	}
	record(f)
	want := stateOf(t, reference)

	const crashes = 40
	var images []*vfs.MemFS
	disk, writes := vfs.NewCrashableMem(), 0
	var mu sync.Mutex
	observed := errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if op.Kind == errorfs.OpFileWrite {
			if writes++; writes%10 == 0 && len(images) < crashes {
				images = append(images, disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: random.IntN(101), RNG: random}))
			}
		}
		return nil
	}))
	openHere := func(fs vfs.FS) *Store {
		t.Helper()
		s, err := open(slotstore.Config{Dir: "state", FS: fs, Logger: discard, TableSize: changeMax}) // so that there are tables
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	s := openHere(observed)
	for _, record := range records {
		if _, err := s.Apply(testSlot, record); err != nil {
			t.Fatal(err)
		}
	}
	mustClose(t, s)
	t.Logf("%d records, %d writes, %d crashes", len(records), writes, len(images))
	moving, replayed := 0, make(map[string]bool)
	for i, image := range images {
		if i%tier.Size(8, 1) != 0 {
			continue
		}
		s := openHere(image)
		applied, err := s.Applied(testSlot)
		if err != nil {
			t.Fatal(err)
		}
		found := fmt.Sprint(applied, crc32.ChecksumIEEE(stateOf(t, s)))
		if replayed[found] { // many crashes leave the same state
			mustClose(t, s)
			continue
		}
		replayed[found] = true
		if d, err := s.Database(testName); err == nil {
			if d.staged.moving {
				moving++
				expect(t, s, testName, leadsTo[applied])
			}
			_ = d.Close()
		} else if !errors.Is(err, fs.ErrNotExist) {
			t.Fatal(err)
		}
		for j, record := range records[applied:] {
			if _, err := s.ApplyAt(testSlot, applied+ownership.Seq(j)+1, record); err != nil {
				t.Fatalf("crash %d, record %d: %v", i, int(applied)+j, err)
			}
		}
		if !bytes.Equal(stateOf(t, s), want) {
			t.Errorf("crash %d after record %d: the state differs", i, applied)
		}
		mustClose(t, s)
	}
	t.Logf("%d different states, %d with pages on their way", len(replayed), moving)
	if moving == 0 && !testing.Short() {
		t.Error("no crash while pages were moved into place")
	}
}

// An incomplete or changed state is refused, and leaves the slot empty.
func TestMalformedState(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 5))
	s := openTest(t)
	mustRecord(t, testName, newFile(random, 512, 20), s)
	state := stateOf(t, s)
	refuse := func(state []byte) {
		t.Helper()
		if err := s.Check(testSlot, bytes.NewReader(state)); err == nil {
			t.Error("Check accepts a malformed state")
		}
	}
	refuse(state[:len(state)-1])
	refuse(append(bytes.Clone(state), 0))
	refuse(state[:random.IntN(len(state))])
	other := bytes.Clone(state)
	other[len(format.Snapshot)-1]++
	refuse(other)
	if err := s.Restore(testSlot, io.LimitReader(bytes.NewReader(state), 1000)); err == nil {
		t.Error("Restore accepts an incomplete state")
	}
	expect(t, s, testName, nil)
}
