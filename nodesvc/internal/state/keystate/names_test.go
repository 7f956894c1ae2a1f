package keystate

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stead-io/stead/api"
)

// Names and Files return the databases that exist, in order, also if they are many, and if some are deleted in the meantime.
func TestNames(t *testing.T) {
	s := openTest(t)
	f := newFile(rand.New(rand.NewPCG(1, 10)), 512, 1)
	keys := []string{"a", "a\xff", "a\xff\xff", "b"}
	var want []string
	for _, key := range keys {
		for i := range namesMax {
			name := Name{Slot: testSlot, Key: []byte(key), File: fmt.Sprintf("%03d", i)}
			mustRecord(t, name, f, s)
			want = append(want, key+name.File)
		}
	}
	mustRecord(t, Name{Slot: testSlot + 1, Key: []byte("a")}, f, s)
	mustRecord(t, Name{Slot: testSlot, Key: []byte("a"), File: "deleted"}, f, s)
	mustRecord(t, Name{Slot: testSlot, Key: []byte("a"), File: "deleted"}, nil, s)
	for part, err := range s.Records(Name{Slot: testSlot, Key: []byte("c")}, newFile(rand.New(rand.NewPCG(1, 11)), 4096, 300)) {
		if _, applyErr := s.Apply(testSlot, part); err != nil || applyErr != nil {
			t.Fatal(err, applyErr)
		}
		break // a database of which only a part has arrived does not exist yet
	}
	listed := func(slot api.Slot, deleting bool) (got []string) {
		for name, err := range s.Names(slot) {
			if err != nil || name.Slot != slot {
				t.Fatal(name, err)
			}
			got = append(got, string(name.Key)+name.File)
			if deleting {
				mustRecord(t, name, nil, s)
			}
		}
		slices.Sort(got)
		return got
	}
	slices.Sort(want)
	if got := listed(testSlot, false); !slices.Equal(got, want) {
		t.Errorf("%d names, want %d", len(got), len(want))
	}
	for _, key := range keys {
		if files, err := s.Files(testSlot, []byte(key)); err != nil || len(files) != namesMax || files[7] != "007" {
			t.Errorf("%q has %d files, %v", key, len(files), err)
		}
	}
	if got := listed(testSlot, true); !slices.Equal(got, want) {
		t.Errorf("%d names, want %d", len(got), len(want))
	}
	if got := listed(testSlot, false); len(got) > 0 {
		t.Errorf("%d names after all were deleted", len(got))
	}
	if got := listed(testSlot+1, false); len(got) != 1 {
		t.Errorf("%d names in another slot", len(got))
	}
}
