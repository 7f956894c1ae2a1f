package keystate

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

func named(key, file string) Name { return Name{Slot: testSlot, Key: []byte(key), File: file} }

// tenant is all that a key has.
type tenant struct {
	files map[string]*file
	value string
}

func newTenant(seed uint64, value string, pageCounts map[string]int) tenant {
	random, files := rand.New(rand.NewPCG(seed, 1)), make(map[string]*file)
	for i, name := range slices.Sorted(maps.Keys(pageCounts)) {
		files[name] = newFile(random, 4096>>i, pageCounts[name])
	}
	return tenant{files, value}
}

func (n tenant) store(t *testing.T, s *Store, key string) {
	for name, f := range n.files {
		if mustRecord(t, named(key, name), f, s); !isFileName(name) {
			applyRecords(t, s, ModeRecord(named(key, name), 0o640))
		}
	}
	if n.value != "" {
		applyRecords(t, s, ValueRecord([]byte(key), []byte(n.value)))
	}
}

func (n tenant) expect(t *testing.T, s *Store, key string) {
	t.Helper()
	size := int64(len(n.value))
	for name, f := range n.files {
		expect(t, s, named(key, name), f)
		if mode, err := s.Mode(named(key, name)); err != nil || mode != 0o640 && !isFileName(name) {
			t.Errorf("mode of %q: %v, %v", name, mode, err)
		}
		size += int64(f.pageSize * len(f.pages))
	}
	value, _ := s.Value(testSlot, []byte(key))
	state, err := s.Key(testSlot, []byte(key))
	if string(value) != n.value || state.Bytes != size || errors.Is(err, fs.ErrNotExist) != (size == 0) {
		t.Errorf("key %q has the value %q and %d bytes, %v; want %q and %d", key, value, state.Bytes, err, n.value, size)
	}
}

func imageOf(t testing.TB, s *Store, key string) []byte {
	t.Helper()
	view, err := s.ViewKey(testSlot, []byte(key))
	if err != nil {
		t.Fatal(err)
	}
	defer view.Close()
	var image bytes.Buffer
	if n, err := view.WriteTo(&image); err != nil || n != int64(image.Len()) {
		t.Fatal(n, err)
	}
	return image.Bytes()
}

func installRecords(s *Store, key string, image io.Reader) (records [][]byte, err error) {
	for record, err := range s.Install(testSlot, []byte(key), image) {
		if err != nil {
			return records, err
		}
		records = append(records, record)
	}
	return records, nil
}

func mustInstall(t *testing.T, s *Store, key string, image io.Reader) {
	t.Helper()
	records, err := installRecords(s, key, image)
	if err != nil {
		t.Fatal(err)
	}
	applyRecords(t, s, records...)
}

// countEntries counts descriptions, pages and values, except the values that say when a key was written.
func countEntries(t *testing.T, s *Store) (count int) {
	for entry, err := range s.Slot(testSlot).Range([]byte{partDatabases}, []byte{partPages + 1}) {
		if err != nil {
			t.Fatal(err)
		}
		if prefix := reservedPrefix(entry.Key[1:]); entry.Key[0] != partValues || prefix == "" || prefix == modePrefix {
			count++
		}
	}
	return count
}

func largeTenant() tenant {
	return newTenant(1, strings.Repeat("cart ", 500), map[string]int{fileName(0, nil, Index).File: 1500, "a": 3, "b": 40})
}

func TestACopyReplacesAllOfAKeyWithItsLastRecord(t *testing.T) {
	s := openTest(t)
	source, former, neighbour := largeTenant(), newTenant(2, "old", map[string]int{"a": 90, "gone": 2}), newTenant(3, "x", map[string]int{"a": 1})
	source.store(t, s, "source")
	former.store(t, s, "to")
	neighbour.store(t, s, "to2")
	image := imageOf(t, s, "source")
	records, err := installRecords(s, "to", bytes.NewReader(image))
	if err != nil || len(records) < 3 {
		t.Fatalf("%d records, %v", len(records), err)
	}
	var changed []string
	s.OnApply(func(name Name, _ []uint32) { changed = append(changed, name.File) })
	for _, record := range records {
		former.expect(t, s, "to")
		if err := s.Check(testSlot, bytes.NewReader(stateOf(t, s))); err != nil {
			t.Fatal(err)
		}
		applyRecords(t, s, record)
		applyRecords(t, s, ValueRecord([]byte("to2"), []byte("x")))
		mustRecord(t, named("other", ""), newFile(rand.New(rand.NewPCG(uint64(len(record)), 1)), 512, 2), s)
	}
	source.expect(t, s, "to")
	neighbour.expect(t, s, "to2")
	if mode, _ := s.Mode(named("to", "gone")); mode != 0 || !bytes.Equal(imageOf(t, s, "to"), image) {
		t.Errorf("the copy has another image, or the mode %v of a former database", mode)
	}
	if slices.Sort(changed); !slices.Equal(slices.Compact(changed), []string{"", "a", "b", "gone"}) {
		t.Errorf("observers were told of %q", changed)
	}
	if _, err := s.Apply(testSlot, records[len(records)-1]); !errors.Is(err, ErrStale) {
		t.Errorf("the last record again: %v", err)
	}
	source.expect(t, s, "to")

	for _, key := range []string{"source", "to", "to2", "other"} {
		mustInstall(t, s, key, nil)
		tenant{}.expect(t, s, key)
	}
	if left := countEntries(t, s); left != 0 {
		t.Errorf("%d entries are left after all keys were deleted", left)
	}
}

func TestACopyThatIsBrokenOffLeavesNothing(t *testing.T) {
	from, s := openTest(t), openTest(t)
	largeTenant().store(t, from, "source")
	image := imageOf(t, from, "source")
	flipped := func(at int) []byte { return slices.Concat(image[:at], []byte{image[at] ^ 1}, image[at+1:]) }
	end := len(image)
	for _, bad := range [][]byte{nil, image[:10], image[:end/2], image[:end-4], flipped(0), flipped(30), flipped(end / 2), flipped(end - 1), append(image[:end:end], 0)} {
		records, err := installRecords(s, "to", bytes.NewReader(bad))
		if applyRecords(t, s, records...); err == nil || countEntries(t, s) != 0 {
			t.Errorf("an image of %d bytes: %v, and %d entries", len(bad), err, countEntries(t, s))
		}
	}

	records, _ := installRecords(s, "to", bytes.NewReader(image))
	records = slices.Delete(records, len(records)-2, len(records)-1) // the stamp, which is never stale
	deletion, _ := installRecords(s, "to", nil)
	for _, ending := range [][]byte{DiscardRecord([]byte("to")), deletion[0]} {
		applyRecords(t, s, records[0], records[1], records[0]) // the node was killed twice
		tenant{}.expect(t, s, "to")
		if keys, err := s.StagedKeys(testSlot); len(keys) != 1 || string(keys[0]) != "to" || len(keysOf(t, s)) != 0 {
			t.Errorf("staged: %q, %v; listed: %v", keys, err, keysOf(t, s))
		}
		applyRecords(t, s, ending)
		for _, late := range records[1:] {
			if _, err := s.Apply(testSlot, late); !errors.Is(err, ErrStale) || countEntries(t, s) != 0 {
				t.Errorf("a record whose earlier parts are gone: %v, and %d entries", err, countEntries(t, s))
			}
		}
	}
}

func TestInstallRefusesNamesThatAKeyCannotHave(t *testing.T) {
	s := openTest(t)
	newTenant(1, "", map[string]int{"a": 1}).store(t, s, "source")
	s.NamesCheckedBy(func(name Name) error {
		if string(name.Key) == "refused" {
			return api.NewProblem(api.CodeBadKey, "")
		}
		return nil
	})
	for _, key := range []string{"", "refused", modePrefix + "source\x00a", strings.Repeat("k", api.KeyLengthMax)} {
		if records, err := installRecords(s, key, bytes.NewReader(imageOf(t, s, "source"))); api.CodeOf(err) != api.CodeBadKey || records != nil {
			t.Errorf("%.20q: %d records, %v", key, len(records), err)
		}
	}
}

func keysOf(t testing.TB, s *Store) map[string]int64 {
	sizes := make(map[string]int64)
	for state, err := range s.Keys(testSlot) {
		if _, isRepeated := sizes[string(state.Key)]; err != nil || isRepeated {
			t.Fatalf("%q: %v", state.Key, err)
		}
		sizes[string(state.Key)] = state.Bytes
	}
	return sizes
}

func TestKeysAreListedOnceWithAllTheirBytes(t *testing.T) {
	s := openTest(t)
	newTenant(1, "12345", map[string]int{"a": 1, "b": 2}).store(t, s, "zz")
	newTenant(1, "", map[string]int{"": 1}).store(t, s, "aaa")
	newTenant(1, "1", map[string]int{fileName(0, nil, Index).File: 2}).store(t, s, "b")
	tenant{value: "123"}.store(t, s, "aa")
	tenant{value: "12"}.store(t, s, "\x00a")
	if got, want := keysOf(t, s), map[string]int64{"zz": 8197, "aaa": 4096, "b": 8193, "aa": 3, "\x00a": 2}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	for range s.Keys(testSlot) {
		break
	}
}

// FuzzInstall requires that no image leads to a record that stops a replica.
func FuzzInstall(f *testing.F) {
	from := openTest(f)
	mustRecord(f, named("source", "a"), newFile(rand.New(rand.NewPCG(1, 1)), 512, 2), from)
	f.Add(imageOf(f, from, "source"))
	f.Fuzz(func(t *testing.T, image []byte) {
		s := openTest(t)
		records, _ := installRecords(s, "to", bytes.NewReader(image))
		applyRecords(t, s, records...)
		if err := s.Check(testSlot, bytes.NewReader(stateOf(t, s))); err != nil {
			t.Fatal(err)
		}
	})
}
