package slotlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/store/blob"
)

// Writes of other slots overtake a large record, those of its own slot wait for it.
func TestSmallWritesOvertakeLargeRecord(t *testing.T) {
	large := largeWrites{bySlot: map[api.Slot]*largeWrite{}}
	f := func(want string, queued ...*write) {
		t.Helper()
		var got []string
		for _, w := range large.next(queued) {
			got = append(got, fmt.Sprint(w.slot, "/", w.entries[0].Seq))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("the batch has %v, want %s", got, want)
		}
	}
	appending := func(slot api.Slot, seq ownership.Seq, hasBlobs bool) *write {
		return &write{slot: slot, entries: []Entry{{Seq: seq}}, hasBlobs: hasBlobs}
	}
	first, second, other := appending(1, 1, true), appending(1, 3, true), appending(3, 1, true)
	f("2/1", first, appending(1, 2, false), second, appending(1, 4, false), appending(2, 1, false), other)
	for _, w := range []*write{first, second, other} {
		w.pointers = []blob.Pointer{} // its files are written
	}
	f("2/2 1/1 1/2", appending(2, 2, false))
	f("2/3", appending(2, 3, false)) // it has waited for one large write already
	f("3/1")
	f("1/3 1/4")
}

// Earlier versions wrote large records in pieces. The log reads them, and ignores the pieces of a record that was not completed.
func TestRecordsInPieces(t *testing.T) {
	fs, entries := vfs.NewMem(), entriesFrom(1, 4, 1)
	entries[1].Record = []byte("first second rest")
	store, _ := openAndLoad(t, fs)
	mustAppend(t, store, 1, nil, entries[:3]...)
	db := store.(*diskStore).disk.db
	whole, closer, err := db.Get(recordKey(1, 2))
	if err != nil {
		t.Fatal(err)
	}
	value := append(binary.BigEndian.AppendUint32(slices.Clone(whole[:recordHeadSize]), uint32(len("first second "))), "rest"...)
	value[8] |= flagPieces
	err = errors.Join(closer.Close(), db.Set(recordKey(1, 2), value, nil), db.Set(pieceKey(1, 2, 0), []byte("first "), nil),
		db.Set(pieceKey(1, 2, 1), []byte("second "), nil), db.Set(pieceKey(1, 4, 0), []byte("left by a crash"), nil))
	if err != nil {
		t.Fatal(err)
	}
	mustClose(t, store)

	store, found := openAndLoad(t, fs)
	defer mustClose(t, store)
	if found[1].Last != 3 {
		t.Errorf("the log ends at record %d", found[1].Last)
	}
	mustAppend(t, store, 1, nil, entries[3])
	expectLog(t, store, 1, 1, entries)
	if err := written(func(done func(error)) { store.Truncate(1, 2, Meta{}, done) }); err != nil {
		t.Fatal(err)
	}
	expectLog(t, store, 1, 1, entries[:2])
}

// After a crash each slot has its acknowledged records, and of the later ones those up to some point, whether they are small or
// have files.
func TestCrashDuringLargeRecords(t *testing.T) {
	for seed := range uint64(8) {
		random := rand.New(rand.NewPCG(seed, 4))
		fs := vfs.NewCrashableMem()
		store, _ := openAndLoad(t, fs)
		logs := map[api.Slot][]Entry{}
		var acknowledged [3]atomic.Uint64
		for range 40 {
			slot := api.Slot(random.IntN(len(acknowledged)))
			entry := randomEntry(random, ownership.Seq(len(logs[slot])+1))
			logs[slot] = append(logs[slot], entry)
			appended := make(chan struct{})
			store.Append(slot, []Entry{entry}, nil, func(err error) {
				if err == nil {
					acknowledged[slot].Store(uint64(entry.Seq))
				}
				close(appended)
			})
			if random.IntN(4) == 0 {
				<-appended
			}
			if random.IntN(10) == 0 {
				flush(t, store)
			}
		}
		var least [len(acknowledged)]uint64
		for slot := range least {
			least[slot] = acknowledged[slot].Load()
		}
		after := fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50, RNG: rand.New(rand.NewPCG(seed, 5))})
		mustClose(t, store)

		store, found := openAndLoad(t, after)
		for slot, log := range logs {
			last := found[slot].Last
			if last < ownership.Seq(least[slot]) {
				t.Errorf("seed %d: slot %d ends at record %d, but %d was acknowledged", seed, slot, last, least[slot])
			}
			log = append(log[:last:last], randomEntry(random, last+1)) // where a file may be left
			mustAppend(t, store, slot, nil, log[last])
			flush(t, store)
			expectLog(t, store, slot, 1, log)
			if err := written(func(done func(error)) { store.Truncate(slot, last, Meta{}, done) }); err != nil {
				t.Error(err)
			}
			expectLog(t, store, slot, 1, log[:last])
		}
		mustClose(t, store)
	}
}

// randomEntry returns a record that may be large enough for a file, or a small one.
func randomEntry(random *rand.Rand, seq ownership.Seq) Entry {
	entry := entriesFrom(seq, 1, 1)[0]
	size := random.IntN(100)
	if random.IntN(2) == 0 {
		size = random.IntN(2 * blob.SizeMin)
	}
	entry.Record = make([]byte, size)
	for i := range entry.Record {
		entry.Record[i] = byte(i*i>>8) + byte(seq)
	}
	return entry
}
