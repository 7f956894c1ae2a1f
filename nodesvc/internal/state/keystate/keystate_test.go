package keystate

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"

	"go.uber.org/goleak"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/tests/tier"
)

var (
	_ nodesvc.Durable = (*Store)(nil)
	_ nodesvc.Viewer  = (*Store)(nil)
	_ nodesvc.Checker = (*Store)(nil)
	_ nodesvc.Sizer   = (*Store)(nil)
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const testSlot api.Slot = 7

var discard = slog.New(slog.DiscardHandler)

// openTest returns a store in memory, which is closed after the test.
func openTest(t testing.TB) *Store {
	t.Helper()
	s, err := Open("", discard)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { mustClose(t, s) })
	return s
}

func mustClose(t testing.TB, s *Store) {
	t.Helper()
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}

// file is a database as a service has it, with the pages that have changed.
type file struct {
	pageSize int
	pages    [][]byte
	changed  []uint32
}

func (f *file) PageSize() int     { return f.pageSize }
func (f *file) PageCount() uint32 { return uint32(len(f.pages)) }
func (f *file) Numbers() []uint32 { return f.changed }
func (f *file) ReadPage(number uint32, dst []byte) error {
	copy(dst, f.pages[number-1])
	return nil
}

// newFile returns a database with random pages.
func newFile(random *rand.Rand, pageSize, pageCount int) *file {
	f := &file{pageSize: pageSize}
	f.resize(random, pageCount)
	f.changed = nil
	return f
}

func (f *file) resize(random *rand.Rand, pageCount int) {
	f.changed = []uint32{}
	for len(f.pages) < pageCount {
		page := make([]byte, f.pageSize)
		for i := random.IntN(f.pageSize); i < f.pageSize; i += 1 + random.IntN(30) {
			page[i] = byte(random.Uint32())
		}
		f.pages = append(f.pages, page)
		f.changed = append(f.changed, uint32(len(f.pages)))
	}
	f.pages = f.pages[:pageCount]
}

// write changes some bytes in count random pages.
func (f *file) write(random *rand.Rand, count int) {
	for range count {
		i := random.IntN(len(f.pages))
		page := bytes.Clone(f.pages[i])
		at := random.IntN(f.pageSize)
		for j := range page[at:min(f.pageSize, at+random.IntN(300)+1)] {
			page[at+j] = byte(random.Uint32())
		}
		f.pages[i] = page
		f.changed = append(f.changed, uint32(i+1))
	}
	slices.Sort(f.changed)
	f.changed = slices.Compact(f.changed)
}

// mustRecord applies the records of a change to all stores, of which the first one makes them.
func mustRecord(t testing.TB, name Name, changes Changes, stores ...*Store) (count int) {
	t.Helper()
	for record, err := range stores[0].Records(name, changes) {
		if err != nil {
			t.Fatal(err)
		}
		count++
		for _, s := range stores {
			if _, err := s.Apply(name.Slot, record); err != nil {
				t.Fatal(err)
			}
		}
	}
	return count
}

func stateOf(t testing.TB, s *Store) []byte {
	t.Helper()
	var state bytes.Buffer
	if err := s.Snapshot(testSlot, &state); err != nil {
		t.Fatal(err)
	}
	return state.Bytes()
}

// expect compares a stored database with a file. If the file is nil, there must be no database.
func expect(t testing.TB, s *Store, name Name, want *file) {
	t.Helper()
	got, err := s.Database(name)
	if want == nil {
		if !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("a database that does not exist: %v", err)
		}
		return
	}
	if err != nil {
		t.Fatal(err)
	}
	defer got.Close()
	if got.PageSize() != want.pageSize || got.PageCount() != want.PageCount() {
		t.Fatalf("%d pages of %d bytes, want %d of %d", got.PageCount(), got.PageSize(), want.PageCount(), want.pageSize)
	}
	page := make([]byte, want.pageSize)
	for i := range want.pages {
		if err := got.ReadPage(uint32(i+1), page); err != nil || !bytes.Equal(page, want.pages[i]) {
			t.Fatalf("page %d differs, %v", i+1, err)
		}
	}
}

// Databases grow, shrink, change, get other pages and are deleted. All replicas have the same state, also one that is restored.
func TestReplicasAgree(t *testing.T) {
	for seed := range uint64(tier.Size(1, 6)) {
		random := rand.New(rand.NewPCG(seed, 1))
		primary, follower := openTest(t), openTest(t)
		files := map[string]*file{}
		for step := range 150 {
			name := Name{Slot: testSlot, Key: []byte{byte(random.IntN(2))}, File: fmt.Sprint(random.IntN(2))}
			id := string(name.Key) + name.File
			f := files[id]
			switch {
			case f == nil || random.IntN(20) == 0:
				f = newFile(random, 512<<random.IntN(8), 1+random.IntN(40))
			case random.IntN(20) == 0:
				f = nil
			case random.IntN(4) == 0:
				f.resize(random, 1+random.IntN(2*len(f.pages)))
			default:
				f.changed = []uint32{}
				f.write(random, 1+random.IntN(6))
				if random.IntN(5) == 0 {
					f.changed = nil
				}
			}
			files[id] = f
			if f == nil {
				mustRecord(t, name, nil, primary, follower)
			} else {
				mustRecord(t, name, f, primary, follower)
				if count := mustRecord(t, name, f, primary, follower); count > 0 {
					t.Fatalf("%d records although nothing differs", count)
				}
			}
			expect(t, follower, name, f)
			if step%50 == 49 {
				state := stateOf(t, primary)
				if !bytes.Equal(state, stateOf(t, follower)) {
					t.Fatalf("seed %d, step %d: the replicas differ", seed, step)
				}
				if err := errors.Join(follower.Check(testSlot, bytes.NewReader(state)), follower.Restore(testSlot, bytes.NewReader(state))); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
}
