package slotstore

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Values are joined as pebble.DefaultMerger does it, in both directions.
func TestJoinValues(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for range 2000 {
		parts := make([][]byte, 1+random.IntN(12))
		for i := range parts {
			parts[i] = bytes.Repeat([]byte{byte(i)}, random.IntN(1<<random.IntN(14)))
		}
		newer := random.IntN(2) == 0
		join := func(merger *pebble.Merger) []byte {
			m, err := merger.Merge(nil, parts[0])
			for _, part := range parts[1:] {
				if err != nil {
					t.Fatal(err)
				}
				if newer {
					err = m.MergeNewer(part)
				} else {
					err = m.MergeOlder(part)
				}
			}
			joined, closer, err := m.Finish(true)
			if err != nil {
				t.Fatal(err)
			}
			joined = bytes.Clone(joined)
			if closer != nil {
				_ = closer.Close()
			}
			return joined
		}
		if got, want := join(joinValues), join(pebble.DefaultMerger); !bytes.Equal(got, want) {
			t.Fatalf("%d parts are joined to %d bytes, want %d", len(parts), len(got), len(want))
		}
	}
}

// What was appended is joined by reads, by iterators and by compactions.
func TestAppendedValuesOnDisk(t *testing.T) {
	fs := vfs.NewMem()
	s := mustOpen(t, fs)
	random := rand.New(rand.NewPCG(1, 2))
	want := map[string][]byte{}
	for i := range 3000 {
		name := string(rune('a' + random.IntN(20)))
		part := bytes.Repeat([]byte{byte(i)}, random.IntN(50))
		err := s.Update(7, 1, func(batch Batch) error {
			if random.IntN(30) == 0 {
				batch.Set(keyNamed(name), part)
				want[name] = nil
			} else {
				batch.Append(keyNamed(name), part)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		want[name] = append(want[name], part...)
		switch random.IntN(300) {
		case 0:
			if err := s.db.pebble.Flush(); err != nil {
				t.Fatal(err)
			}
		case 1:
			if err := s.db.pebble.Compact(t.Context(), []byte{0}, []byte{0xff}, false); err != nil {
				t.Fatal(err)
			}
		case 2:
			mustClose(t, s)
			s = mustOpen(t, fs)
		}
		if i%100 == 99 {
			count := 0
			for entry, err := range s.Slot(7).Range(keyNamed("a"), keyNamed("z")) {
				name := string(entry.Key[1:])
				got, getErr := s.Slot(7).Get(entry.Key)
				if err != nil || getErr != nil || !bytes.Equal(entry.Value, want[name]) || !bytes.Equal(got, want[name]) {
					t.Fatalf("%s has %x and %x, want %x; %v, %v", name, entry.Value, got, want[name], err, getErr)
				}
				count++
			}
			if count != len(want) {
				t.Fatalf("%d values, want %d", count, len(want))
			}
		}
	}
	mustClose(t, s)
}
