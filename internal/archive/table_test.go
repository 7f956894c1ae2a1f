package archive

import (
	"bytes"
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive/bucket"
	"github.com/stead-io/stead/tests/tier"
)

// TestTables compares scans of runs that have several files and repeat each other with a sorted list.
func TestTables(t *testing.T) {
	tier.Long(t)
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

// emptyingBucket confirms all objects, but stores one of them empty.
type emptyingBucket struct {
	bucket.Bucket
	sound int // objects before that one
}

func (b *emptyingBucket) Put(ctx context.Context, name string, data []byte) error {
	if b.sound--; b.sound == -1 {
		data = nil
	}
	return b.Bucket.Put(ctx, name, data)
}

// TestObjectsAreReadBack: a round commits and deletes nothing if the bucket does not return its snapshot, file, manifest or catalogs.
func TestObjectsAreReadBack(t *testing.T) {
	for sound := range 5 {
		inWorld(t, time.Second, day, func(w *world) {
			w.write("key1", "r", "+a")
			w.upload()
			config := w.archiverConfig()
			config.Archive = Open(&emptyingBucket{w.bucket, sound}, w.archive.key, testID)
			a, _ := beginTerm(w.Context(), config)
			err := a.round(w.Context())
			bundles, _ := w.archive.list(w.Context(), dirIn)
			if err == nil || !strings.Contains(err.Error(), "does not return it") || len(bundles) != 2 || w.control.catalog.Number != 0 {
				w.Errorf("object %d: got %v, %d bundles and catalog %d", sound, err, len(bundles), w.control.catalog.Number)
			}
		})
	}
}

// rangeMeter counts the bytes that are read of runs.
type rangeMeter struct {
	bucket.Memory
	bytes atomic.Int64
}

func (m *rangeMeter) GetRange(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	m.bytes.Add(length)
	return m.Memory.GetRange(ctx, name, offset, length)
}

// TestSlotsAtOnceReadEachBlockOnce reads as a rebuild does, from runs that are much larger than the cache.
func TestSlotsAtOnceReadEachBlockOnce(t *testing.T) {
	tier.Long(t)
	const runCount, keyCount = 16, 16
	meter := new(rangeMeter)
	a := Open(meter, NewKey(), testID)
	value := make([]byte, blockSize/2)
	var runs []run
	for seq := range uint64(runCount) {
		var items []item
		for i := range SlotsAtOnce * keyCount {
			at := place{slot: api.Slot(i / keyCount), key: []byte{byte(i % keyCount)}, seq: seq}
			items = append(items, item{at.dataID(), value})
		}
		written, err := a.writeRun(t.Context(), 1, run{}, items)
		if err != nil {
			t.Fatal(err)
		}
		runs = append(runs, written...)
	}
	tables, err := a.tables(t.Context(), runs)
	if err != nil {
		t.Fatal(err)
	}

	s, found := scanner{tables: tables, cache: new(blockCache), ahead: aheadSize}, 0
	for i := range SlotsAtOnce * keyCount {
		prefix := keyPrefix(api.Slot(i%SlotsAtOnce), []byte{byte(i / SlotsAtOnce)})
		for _, err := range s.scan(t.Context(), spanOf(prefix)) {
			if err != nil {
				t.Fatal(err)
			}
			found++
		}
	}
	stored := runCount * tables[0].files[0].Size
	if read := meter.bytes.Load(); found != runCount*SlotsAtOnce*keyCount || read > stored*5/4 {
		t.Errorf("found %d items, and read %d bytes of runs that have %d", found, read, stored)
	}
}
