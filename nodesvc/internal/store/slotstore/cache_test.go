package slotstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/stead-io/stead/api"
)

// sharingSlots have the same shard of the cache.
var sharingSlots = []api.Slot{7, 7 + cacheShards}

// TestCacheAgreesWithDatabase makes every kind of change, and compares reads with those of a view, which has no cache.
func TestCacheAgreesWithDatabase(t *testing.T) {
	config := testConfig(vfs.NewMem())
	config.TableSize = 4 * cachedValueMax
	s, err := open(config)
	if err != nil {
		t.Fatal(err)
	}
	defer mustClose(t, s)
	const keys = 40
	random := rand.New(rand.NewPCG(1, 2))
	key := func(number int) []byte { return keyNamed(fmt.Sprintf("%02d", number)) }
	change := func(changes Batch) error {
		b := changes.(*pebbleBatch)
		for range 1 + random.IntN(6) {
			at, value := random.IntN(keys), bytes.Repeat([]byte{byte(random.Uint32())}, random.IntN(cachedValueMax*5/4))
			switch kind := random.IntN(10); kind {
			case 0:
				b.Delete(key(at))
			case 1:
				b.Append(key(at), value[:len(value)/8])
			case 2:
				b.DeleteRange(key(at), key(at+3))
			case 3:
				b.keep(b.batch.DeleteRange(keyOf(b.slot, key(at)), keyOf(b.slot, key(at+3)), nil)) // as for many keys
			default:
				b.Set(key(at), value)
			}
		}
		return nil
	}
	saved := stateOf(t, s, 0)
	for step := range 600 {
		slot := sharingSlots[random.IntN(len(sharingSlots))]
		switch random.IntN(40) {
		case 0:
			err = s.Drop(slot)
		case 1:
			err = s.Restore(slot, bytes.NewReader(saved))
		case 2:
			saved = stateOf(t, s, slot)
		default:
			err = s.Update(slot, 1, change)
		}
		if err != nil {
			t.Fatal(err)
		}
		view := s.db.pebble.NewSnapshot()
		for number := range keys {
			got, gotErr := s.Slot(slot).Get(key(number))
			want, wantErr := pebbleReader{store: s, slot: slot, from: view}.Get(key(number))
			if !bytes.Equal(got, want) || gotErr != wantErr {
				t.Errorf("step %d, key %d: %d bytes, %v; the database has %d bytes, %v", step, number, len(got), gotErr, len(want), wantErr)
			}
		}
		if err := view.Close(); err != nil || t.Failed() {
			t.Fatal(err)
		}
	}
}

// TestCacheKeepsNoReplacedValue: readers that race with writes never bring an earlier value back.
func TestCacheKeepsNoReplacedValue(t *testing.T) {
	s := mustOpen(t, nil)
	defer mustClose(t, s)
	const writes = 2000
	var all sync.WaitGroup
	for _, slot := range sharingSlots {
		var written atomic.Uint64
		all.Go(func() {
			defer written.Store(writes)
			for count := uint64(1); count < writes; count++ {
				err := s.Update(slot, 1, func(b Batch) error {
					b.Delete(keyNamed("a")) // so that only readers fill the cache
					b.Set(keyNamed("a"), binary.BigEndian.AppendUint64(nil, count))
					return nil
				})
				if err != nil {
					t.Error(err)
				}
				written.Store(count)
			}
		})
		all.Go(func() {
			for before := written.Load(); before < writes && !t.Failed(); before = written.Load() {
				value, err := s.Slot(slot).Get(keyNamed("a"))
				if isEarly := before == 0 && errors.Is(err, ErrAbsent); !isEarly && (err != nil || binary.BigEndian.Uint64(value) < before) {
					t.Errorf("after write %d: %x, %v", before, value, err)
				}
			}
		})
	}
	all.Wait()
}

func TestCacheIsBounded(t *testing.T) {
	var shard cacheShard
	for number := range 10_000 {
		shard.add(fmt.Append(nil, number), make([]byte, number%(2*cachedValueMax)), 0)
		shard.get(fmt.Append(nil, number/2))
		shard.remove(fmt.Append(nil, number-7))
		size := 0
		for _, generation := range []map[string][]byte{shard.newer, shard.older} {
			for key, value := range generation {
				size += entrySize + len(key) + len(value)
			}
		}
		if size > 2*generationSize {
			t.Fatalf("%d bytes after %d values", size, number)
		}
	}
}

// TestValueAddedTwice: two readers miss the same key, and the second one's value begins a generation. A deletion removes both values.
func TestValueAddedTwice(t *testing.T) {
	s := mustOpen(t, vfs.NewMem())
	defer mustClose(t, s)
	slot, key := sharingSlots[0], keyNamed("twice")
	if err := s.Update(slot, 1, func(b Batch) error { b.Set(key, []byte("old")); return nil }); err != nil {
		t.Fatal(err)
	}
	stored := keyOf(slot, key)
	shard := s.db.cache.shardOf(stored)
	_, since, _ := shard.get(stored)
	shard.add(stored, []byte("old"), since)
	shard.size = generationSize // other keys were read
	shard.add(stored, []byte("old"), since)
	if err := s.Update(slot, 2, func(b Batch) error { b.Delete(key); return nil }); err != nil {
		t.Fatal(err)
	}
	if value, err := s.Slot(slot).Get(key); !errors.Is(err, ErrAbsent) {
		t.Errorf("the deleted key has %q, %v", value, err)
	}
}
