package archive

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive/bucket"
)

// TestTables compares scans of runs that have several files and repeat each other with a sorted list.
func TestTables(t *testing.T) {
	source := rand.NewChaCha8([32]byte{1})
	random, a := rand.New(source), Open(new(bucket.Memory), NewKey(), testID)
	var all []item
	for seq := range uint64(3000) {
		value := make([]byte, random.IntN(200))
		if seq%60 == 0 {
			value = make([]byte, ChunkSizeMax)
		}
		_, _ = source.Read(value)
		key := bytes.Repeat([]byte{byte(random.IntN(3) * 0x7f), 0xff}, random.IntN(4))
		all = append(all, item{place{slot: api.Slot(random.IntN(4) * 0x5555), key: key, seq: seq}.dataID(), value})
	}
	slices.SortFunc(all, compareItems)
	big, _ := a.writeRun(t.Context(), 1, run{}, all[100:])
	small, _ := a.writeRun(t.Context(), 1, run{}, all[:200])
	tables, err := a.tables(t.Context(), append(big, small...))
	if err != nil || len(tables[0].files) < 2 {
		t.Fatal(tables, err)
	}
	for _, ahead := range []int{0, aheadSize} {
		s, found := scanner{tables: tables, cache: new(blockCache), ahead: ahead}, 0
		for slot := range api.Slot(4) {
			for key, keyErr := range s.keys(t.Context(), slot*0x5555) {
				for it, err := range s.scan(t.Context(), spanOf(keyPrefix(slot*0x5555, key))) {
					if err != nil || keyErr != nil || !bytes.Equal(it.id, all[found].id) || !bytes.Equal(it.value, all[found].value) {
						t.Fatalf("item %d: got %x, %v, %v, want %x", found, it.id, err, keyErr, all[found].id)
					}
					found++
				}
			}
		}
		if found != len(all) {
			t.Errorf("found %d of %d items", found, len(all))
		}
	}
}
