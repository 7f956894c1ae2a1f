package slotlog

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
)

// piecesBackend is a backend in memory that has large records written in pieces. It blocks until start is closed.
type piecesBackend struct {
	*memory
	start  chan struct{}
	pieces atomic.Int64
}

func (b *piecesBackend) pieceSize() int { return 1000 }

func (b *piecesBackend) commit(writes []*write) error {
	<-b.start
	return b.memory.commit(slices.DeleteFunc(slices.Clone(writes), func(w *write) bool {
		if w.piece != nil {
			b.pieces.Add(1)
		}
		return w.piece != nil
	}))
}

// Writes of other slots overtake a large record, those of its own slot wait for it.
func TestSmallWritesOvertakeLargeRecord(t *testing.T) {
	backend := &piecesBackend{memory: &memory{slots: map[api.Slot]*memoryLog{}}, start: make(chan struct{})}
	store := newWriteQueue(backend, nil, 0, sticky.New())
	done := make(chan string, 10)
	add := func(slot api.Slot, seq ownership.Seq, size int) {
		store.Append(slot, []Entry{{Seq: seq, Record: make([]byte, size)}}, nil, func(error) { done <- fmt.Sprint(slot, "/", seq) })
	}
	add(9, 1, 1) // is being written while the others are queued
	add(1, 1, 10_500)
	add(1, 2, 1)
	add(1, 3, 5000)
	add(1, 4, 1)
	add(2, 1, 1)
	add(3, 1, 5000)
	close(backend.start)
	for _, want := range []string{"9/1", "2/1", "1/1", "1/2", "3/1", "1/3", "1/4"} {
		if got := <-done; got != want {
			t.Errorf("%s is done, want %s", got, want)
		}
	}
	if pieces := backend.pieces.Load(); pieces != 10+4+4 {
		t.Errorf("%d pieces were written", pieces)
	}
	if err := store.Close(); err != nil {
		t.Error(err)
	}
}

// Small writes that waited while a piece was written are not written with the next one.
func TestSmallWritesWaitForOnePiece(t *testing.T) {
	large := largeWrites{pieceSize: 1000, bySlot: map[api.Slot]*largeWrite{}}
	f := func(smallWrites, wantPieces int, queued ...*write) {
		t.Helper()
		for range smallWrites {
			queued = append(queued, &write{slot: 2, entries: []Entry{{Seq: 1}}})
		}
		batch := large.next(queued)
		if pieces := len(batch) - smallWrites; pieces != wantPieces {
			t.Errorf("a batch with %d small writes has %d pieces, want %d", smallWrites, pieces, wantPieces)
		}
	}
	f(3, 1, &write{slot: 1, entries: []Entry{{Seq: 1, Record: make([]byte, 10_000)}}})
	f(3, 0)
	f(3, 1)
	f(3, 0)
	f(0, 1)
	f(0, 1)
	f(3, 0)
}

const testPieceSize = 32 << 10

// setPieceSize makes a store on disk write pieces of testPieceSize, so that tests need no large records.
func setPieceSize(store Store) {
	onDisk := store.(*diskStore)
	onDisk.mu.Lock()
	defer onDisk.mu.Unlock()
	onDisk.large.pieceSize = testPieceSize
}

// After a crash each slot has its acknowledged records, and of the later ones those up to some point, whether they are small or
// were written in pieces.
func TestCrashDuringLargeRecords(t *testing.T) {
	for seed := range uint64(8) {
		random := rand.New(rand.NewPCG(seed, 4))
		fs := vfs.NewCrashableMem()
		store, _ := openAndLoad(t, fs)
		setPieceSize(store)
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
		setPieceSize(store)
		for slot, log := range logs {
			last := found[slot].Last
			if last < ownership.Seq(least[slot]) {
				t.Errorf("seed %d: slot %d ends at record %d, but %d was acknowledged", seed, slot, last, least[slot])
			}
			log = append(log[:last:last], randomEntry(random, last+1)) // where pieces may be left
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

// randomEntry returns a record that is written in pieces, or a small one.
func randomEntry(random *rand.Rand, seq ownership.Seq) Entry {
	entry := entriesFrom(seq, 1, 1)[0]
	size := random.IntN(100)
	if random.IntN(2) == 0 {
		size = random.IntN(6 * testPieceSize)
	}
	entry.Record = make([]byte, size)
	for i := range entry.Record {
		entry.Record[i] = byte(i*i>>8) + byte(seq)
	}
	return entry
}
