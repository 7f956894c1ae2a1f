package kv

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/stead-io/stead/api/ownership"
	"github.com/stead-io/stead/nodesvc/internal/store/slotstore"
	"github.com/stead-io/stead/tests/tier"
)

// crash returns the file system as it is after a power failure: with all synced data, and a random part of the rest.
func crash(fs *vfs.MemFS, random *rand.Rand) *vfs.MemFS {
	return fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: random.IntN(101), RNG: random})
}

// openWithTables opens a store on disk in which batches from a small size on become tables.
func openWithTables(t *testing.T, fs vfs.FS) *store {
	s, err := newStore(slotstore.Config{Dir: "kv", FS: fs, Logger: discardLogger(), TableSize: 300})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// After a crash the store has applied at least the synced records. With the records after them it reaches the right state.
func TestReplayAfterCrash(t *testing.T) {
	records := randomRecords(3, 400)
	reference := mustMemory(t)
	defer mustClose(t, reference)
	mustApply(t, reference, 7, records...)
	want := digestOf(t, reference, 7)
	for seed := range uint64(tier.Size(1, 4)) {
		random := rand.New(rand.NewPCG(seed, 2))
		fs := vfs.NewCrashableMem()
		s := openWithTables(t, fs)
		next, synced := 0, ownership.Seq(0)
		for next < len(records) {
			for range random.IntN(60) {
				if next < len(records) {
					mustApply(t, s, 7, records[next])
					next++
				}
			}
			switch random.IntN(3) {
			case 0:
				if err := s.Sync(); err != nil {
					t.Fatal(err)
				}
				synced = ownership.Seq(next)
			case 1:
				image := crash(fs, random)
				mustClose(t, s)
				fs, s = image, openWithTables(t, image)
				applied := seqOf(t, s, 7)
				if applied < synced || int(applied) > next {
					t.Fatalf("seed %d: %d applied after the crash, %d were synced, %d applied before", seed, applied, synced, next)
				}
				next = int(applied)
			}
		}
		if digestOf(t, s, 7) != want {
			t.Errorf("seed %d: the state differs", seed)
		}
		mustClose(t, s)
	}
}

// After a crash during RestoreAt the slot is empty, or has its previous state. After RestoreAt it has the new one.
func TestCrashDuringRestore(t *testing.T) {
	tier.Long(t)
	source := mustMemory(t)
	defer mustClose(t, source)
	for i := range 12 {
		r := putRecord(uint64(i), string(rune('a'+i)), "")
		r.entry.Value = make([]byte, 1<<20)
		mustApply(t, source, 7, r)
	}
	state := stateOf(t, source, 7)
	for seed := range uint64(2) {
		random := rand.New(rand.NewPCG(seed, 3))
		fs := vfs.NewCrashableMem()
		s := mustDisk(t, "kv", fs)
		mustApply(t, s, 7, putRecord(1, "old", ""))
		before := digestOf(t, s, 7)
		if err := s.Sync(); err != nil {
			t.Fatal(err)
		}
		var image *vfs.MemFS
		crashing := readerFunc(func(data []byte) (int, error) {
			image = crash(fs, random)
			return 0, errors.New("power failed")
		})
		length := random.IntN(len(state))
		if err := s.RestoreAt(7, 9, io.MultiReader(bytes.NewReader(state[:length]), crashing)); err == nil {
			t.Fatal("an incomplete state was restored")
		}
		mustClose(t, s)
		s = mustDisk(t, "kv", image)
		if seq := seqOf(t, s, 7); seq != 0 && (seq != 1 || digestOf(t, s, 7) != before) {
			t.Errorf("seed %d: after record %d, partly restored", seed, seq)
		}
		if err := s.RestoreAt(7, 9, bytes.NewReader(state)); err != nil {
			t.Fatal(err)
		}
		image = image.CrashClone(vfs.CrashCloneCfg{})
		mustClose(t, s)
		s = mustDisk(t, "kv", image)
		if seq := seqOf(t, s, 7); seq != 9 || !bytes.Equal(stateOf(t, s, 7), state) {
			t.Errorf("seed %d: the restored state was lost: it is after record %d", seed, seq)
		}
		if err := s.Drop(7); err != nil {
			t.Fatal(err)
		}
		image = image.CrashClone(vfs.CrashCloneCfg{})
		mustClose(t, s)
		s = mustDisk(t, "kv", image)
		if seq := seqOf(t, s, 7); seq != 0 {
			t.Errorf("seed %d: the dropped state is there again, after record %d", seed, seq)
		}
		mustClose(t, s)
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(data []byte) (int, error) { return f(data) }

// A store of another layout is refused. For the one without replicated slots there is a separate error, which says what to do.
func TestUnknownLayout(t *testing.T) {
	fs := vfs.NewMem()
	layoutKey := []byte("\x00layout")
	run := func(change func(db *pebble.DB) error, want error) {
		t.Helper()
		mustClose(t, mustDisk(t, "kv", fs))
		db, err := pebble.Open("kv", &pebble.Options{FS: fs, FormatMajorVersion: pebble.FormatValueSeparation})
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(change(db), db.Close()); err != nil {
			t.Fatal(err)
		}
		if _, err := newStore(slotstore.Config{Dir: "kv", FS: fs, Logger: discardLogger()}); !errors.Is(err, want) {
			t.Errorf("%v, want %v", err, want)
		}
		if err := fs.RemoveAll("kv"); err != nil {
			t.Fatal(err)
		}
	}
	run(func(db *pebble.DB) error { return db.Set(layoutKey, []byte("1"), pebble.Sync) }, errNotReplicated)
	run(func(db *pebble.DB) error { return db.Set(layoutKey, []byte("3"), pebble.Sync) }, slotstore.ErrLayout)
	run(func(db *pebble.DB) error {
		return errors.Join(db.Set([]byte{2, 3}, nil, pebble.Sync), db.Delete(layoutKey, pebble.Sync))
	}, slotstore.ErrLayout)
}
